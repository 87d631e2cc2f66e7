// Stop-losses and trailing stops, as the ticket, the list of orders and the chart show them.

import type { Order } from './api';
import { typedDecimal } from './format';

export const isTrailing = ({ trailingTicks, trailingBasisPoints }: Order) => (trailingTicks ?? trailingBasisPoints) !== undefined;

/** The price of the order's stop-loss, unless it has none or it has triggered. */
export const waitingStopLoss = ({ stopLossPrice, stopLossTriggered }: Order) => (stopLossTriggered ? undefined : stopLossPrice);

/** In words, as in `trailing 50 bp`. */
export function condition({ stopLossTriggered, trailingTicks, trailingBasisPoints }: Order): string | undefined {
  if (trailingTicks) return `trailing ${trailingTicks} ticks`;
  if (trailingBasisPoints) return `trailing ${trailingBasisPoints} bp`;
  if (stopLossTriggered === undefined) return undefined;
  return stopLossTriggered ? 'stop-loss triggered' : 'with stop-loss';
}

/** A typed distance for a request. Anything but a whole number stays text, so that the exchange names the field. */
export const typedDistance = (text: string) => (/^\d+$/.test(typedDecimal(text)) ? Number(typedDecimal(text)) : text) as number;
