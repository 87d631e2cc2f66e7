// What an order would cost, and how large an order can be: estimates from the book, shown before the order is sent.

import type { Holdings, Instrument, OrderType, Side } from './api';
import type { Row, Sides } from './book';
import { exact } from './format';

export interface Draft {
  side: Side;
  orderType: OrderType;
  /** The limit, or the stop price of an order without one. */
  price?: number;
  quantity: number;
}

export interface Estimate {
  /** Price times quantity, at the average price of the fills and at the limit for the rest. */
  value: number;
  fee: number;
  /** How far the worst price lies beyond the market, as a share of it: 0.1 for a buy 10 % above the best offer. */
  beyond: number;
}

/** Beyond this share, the page asks to look at the price again. */
export const FAR = 0.05;

/** What an account can spend and sell in an instrument. With a base asset, the balance of that asset is the position. */
export function available(holdings: Holdings | undefined, { symbol, base, currency }: Instrument) {
  const balance = (code: string | null) => Number(holdings?.balances.find((one) => one.currency === code)?.available ?? 0);
  const position = holdings?.positions.find((one) => one.symbol === symbol);
  return { money: balance(currency), shares: base ? balance(base) : exact(Number(position?.quantity ?? 0) - Number(position?.withheld ?? 0)) };
}

/** The instrument with the fees of a tier. Those above the last one pay its fees. */
export const inTier = (instrument: Instrument, tier: number): Instrument => ({ ...instrument, ...instrument.feeTiers.slice(0, tier + 1).at(-1) });

/** The levels that an order trades against, the best first. */
const opposite = ({ side }: Draft, { bids, asks }: Sides): Row[] => (side === 'buy' ? asks : bids);

/** The result is `undefined` if nothing can be said, as for a market order in an empty book. */
export function estimate(draft: Draft, sides: Sides, instrument: Instrument): Estimate | undefined {
  const { side, orderType, price, quantity } = draft;
  if (!(quantity > 0)) return undefined;
  const levels = opposite(draft, sides);
  const best = levels[0]?.value;
  const isWaiting = orderType === 'stop' || orderType === 'stopLimit';
  if (orderType !== 'market' && !(price !== undefined && price > 0)) return undefined;
  let [open, value] = [quantity, 0];
  if (!isWaiting) {
    for (const level of levels) {
      const isWorse = price !== undefined && (side === 'buy' ? level.value > price : level.value < price);
      if (open === 0 || isWorse) break;
      const filled = Math.min(open, level.quantity);
      value += filled * level.value;
      open = exact(open - filled);
    }
  }
  const taken = value;
  const last = price ?? levels.at(-1)?.value;
  if (last === undefined) return undefined;
  value += open * last;
  // A stop order takes liquidity when it becomes active.
  const fee = isWaiting ? value * Number(instrument.takerFee) : taken * Number(instrument.takerFee) + (value - taken) * Number(instrument.makerFee);
  const distance = best && price !== undefined && !isWaiting ? (side === 'buy' ? price - best : best - price) / best : 0;
  return { value, fee, beyond: Math.max(distance, 0) };
}

/** How far above the market an order without a limit may buy: it can cost that much. */
const collar = ({ highestPrice, lastPrice }: Instrument) => (highestPrice && lastPrice ? Math.max(Number(highestPrice) - Number(lastPrice), 0) : 0);

/** The largest quantity, in whole lots, that a share of what is available pays for or delivers. */
export function affordable(draft: Draft, share: number, available: { money: number; shares: number }, sides: Sides, instrument: Instrument): number {
  const lot = Number(instrument.lot) || 1;
  // The small addition makes up for the rounding of the division.
  const wholeLots = (quantity: number) => exact(Math.max(Math.floor(quantity / lot + 1e-9) * lot, 0));
  if (draft.side === 'sell') return wholeLots(available.shares * share);
  const price = draft.price ?? sides.asks[0]?.value ?? 0;
  if (!(price > 0)) return 0;
  const money = available.money / (1 + Math.max(Number(instrument.takerFee), Number(instrument.makerFee)));
  const hasLimit = draft.orderType === 'limit' || draft.orderType === 'stopLimit';
  const worst = hasLimit ? price : price + collar(instrument);
  return wholeLots(Math.min((money * share) / price, money / worst));
}
