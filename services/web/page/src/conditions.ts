// Stop-losses and trailing stops, as the ticket, the list of orders and the chart show them.

import Big from 'big.js';
import type { Order, Side } from './api';
import { find } from './dom';
import { parsed, typedDecimal } from './format';

export const isStop = ({ orderType }: Order) => orderType === 'stop' || orderType === 'stopLimit';

export const isTrailing = ({ trailingTicks, trailingBasisPoints }: Order) => (trailingTicks ?? trailingBasisPoints) !== undefined;

/** The price of the order's stop-loss, unless it has none or it has triggered. */
export const waitingStopLoss = ({ stopLossPrice, stopLossTriggered }: Order) => (stopLossTriggered ? undefined : stopLossPrice);

/** In words, as in `trailing 0.5 %`. */
export function condition({ side, stopLossTriggered, trailingTicks, trailingBasisPoints }: Order): string | undefined {
  if (trailingTicks) return `trailing ${trailingTicks} ticks`;
  if (trailingBasisPoints) return `trailing ${percent(trailingBasisPoints)} %`;
  if (stopLossTriggered === undefined) return undefined;
  const name = side === 'buy' ? 'buy stop' : 'stop-loss';
  return stopLossTriggered ? `${name} triggered` : `with ${name}`;
}

/** Labels the fields of a stop-loss. On a buy it does not protect what is bought: it buys anyway if the price rises. */
export function nameStopLoss(prefix: string, side: Side) {
  find(`#${prefix}stop-loss-name`).textContent = side === 'buy' ? 'Buy anyway from' : 'Stop-loss at';
  find(`#${prefix}stop-loss-limit-name`).textContent = side === 'buy' ? 'Then pay at most' : 'Stop-loss limit';
}

export const percent = (basisPoints: number) => Big(basisPoints).div(100).toFixed();

/** A typed percentage as basis points for a request. Anything that is no whole number of them stays text, so that the exchange names the field. */
export function typedPercent(text: string) {
  const basisPoints = parsed(typedDecimal(text))?.times(100);
  return (basisPoints?.eq(basisPoints.round()) ? basisPoints.toNumber() : `${text} %`) as number;
}

/** Where a stop that trails by a typed percentage would begin. */
export function firstStop(side: Side, text: string, lastPrice: string | null): Big | undefined {
  const share = parsed(typedDecimal(text))?.div(100);
  return share && lastPrice !== null ? Big(lastPrice).times(side === 'buy' ? share.plus(1) : Big(1).minus(share)) : undefined;
}

/** What became of a finished order whose stop or stop-loss has triggered and left a rest. */
export function stopEnd(order: Order, others: Order[]): string | undefined {
  const { id, side, stopLossTriggered, cancelReason } = order;
  if (!(stopLossTriggered || isStop(order)) || cancelReason !== 'noLiquidity') return undefined;
  if (others.some(({ predecessorId }) => predecessorId === id)) return 'continued in the auction';
  return side === 'buy' ? 'triggered, then cancelled: no offer or no money' : 'triggered, then cancelled: no bid';
}

/** A typed distance for a request. Anything but a whole number stays text, so that the exchange names the field. */
export const typedDistance = (text: string) => (/^\d+$/.test(typedDecimal(text)) ? Number(typedDecimal(text)) : text) as number;
