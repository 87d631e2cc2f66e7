// What an order would cost, and how large an order can be: estimates from the book, shown before the order is sent.

import Big from 'big.js';
import type { Holdings, Instrument, OrderType, Side } from './api';
import type { Row, Sides } from './book';

export interface Draft {
  side: Side;
  orderType: OrderType;
  /** The limit, or the stop price of an order without one. */
  price?: Big;
  quantity?: Big;
  /** A market order that waits for an auction. */
  isForAuction?: boolean;
}

export interface Estimate {
  /** Price times quantity, at the average price of the fills and at the limit for the rest. */
  value: Big;
  fee: Big;
  /** How far the worst price lies beyond the market, as a share of it: 0.1 for a buy 10 % above the best offer. */
  beyond: number;
}

/** What an account can spend and sell in an instrument. */
export interface Available {
  money: Big;
  shares: Big;
}

/** Beyond this share, the page asks to look at the price again. */
export const FAR = 0.05;

const ZERO = Big(0);
const min = (one: Big, other: Big) => (one.lt(other) ? one : other);
const max = (one: Big, other: Big) => (one.gt(other) ? one : other);

/** With a base asset, the balance of that asset is the position. */
export function available(holdings: Holdings | undefined, { symbol, base, currency }: Instrument): Available {
  const balance = (code: string | null) => Big(holdings?.balances.find((one) => one.currency === code)?.available ?? 0);
  const position = holdings?.positions.find((one) => one.symbol === symbol);
  return { money: balance(currency), shares: base ? balance(base) : Big(position?.quantity ?? 0).minus(position?.withheld ?? 0) };
}

/** The instrument with the fees of a tier. Those above the last one pay its fees. */
export const inTier = (instrument: Instrument, tier: number): Instrument => ({ ...instrument, ...instrument.feeTiers.slice(0, tier + 1).at(-1) });

/** The levels that an order trades against, the best first. */
const opposite = ({ side }: Draft, { bids, asks }: Sides): Row[] => (side === 'buy' ? asks : bids);

/** The result is `undefined` if nothing can be said, as for a market order in an empty book. */
export function estimate(draft: Draft, sides: Sides, { makerFee, takerFee }: Instrument): Estimate | undefined {
  const { side, orderType, price, quantity } = draft;
  if (!quantity?.gt(0) || (orderType !== 'market' && !price?.gt(0))) return undefined;
  const levels = opposite(draft, sides);
  const isWaiting = orderType === 'stop' || orderType === 'stopLimit';
  let [open, taken] = [quantity, ZERO];
  for (const level of isWaiting ? [] : levels) {
    const isWorse = price !== undefined && (side === 'buy' ? price.lt(level.price) : price.gt(level.price));
    if (open.eq(0) || isWorse) break;
    const filled = min(open, level.quantity);
    [open, taken] = [open.minus(filled), taken.plus(filled.times(level.price))];
  }
  const last = price ?? levels.at(-1)?.price;
  if (last === undefined) return undefined;
  const rest = open.times(last);
  // A stop order takes liquidity when it becomes active.
  const fee = taken.times(takerFee).plus(rest.times(isWaiting ? takerFee : makerFee));
  const best = levels[0]?.price;
  const above = best && price && !isWaiting ? price.minus(best).div(best).toNumber() : 0;
  return { value: taken.plus(rest), fee, beyond: Math.max(side === 'buy' ? above : -above, 0) };
}

/** How far above the market an order without a limit may buy: it can cost that much. */
const collar = ({ highestPrice, lastPrice }: Instrument) => (highestPrice && lastPrice ? max(Big(highestPrice).minus(lastPrice), ZERO) : ZERO);

/** How many whole lots of `each` an amount pays for. A division would round up at its last digit. */
const lotsFor = (amount: Big, each: Big) => (amount.gt(0) ? amount.minus(amount.mod(each)).div(each) : ZERO);

/** What a market order gets for its money. It pays each fill and its fee when it happens, and stops at the highest price. */
function boughtAtMarket(money: Big, asks: Row[], { lot, takerFee, highestPrice }: Instrument): Big {
  let [left, bought] = [money, ZERO];
  for (const { price, quantity } of asks) {
    if (highestPrice && Big(price).gt(highestPrice)) break;
    const cost = Big(takerFee).plus(1).times(price);
    const filled = min(quantity, lotsFor(left, cost.times(lot)).times(lot));
    [left, bought] = [left.minus(filled.times(cost)), bought.plus(filled)];
    if (filled.lt(quantity)) break;
  }
  return bought;
}

/** The largest quantity, in whole lots, that a share of what is available pays for or delivers. */
export function affordable(draft: Draft, share: number, { money, shares }: Available, sides: Sides, instrument: Instrument): Big {
  const lot = Big(instrument.lot);
  const wholeLots = (quantity: Big) => lotsFor(quantity, lot).times(lot);
  if (draft.side === 'sell') return wholeLots(shares.times(share));
  if (draft.orderType === 'market' && !draft.isForAuction) return wholeLots(boughtAtMarket(money.times(share), sides.asks, instrument));
  // Every other buy reserves its worst price and the higher fee.
  const price = draft.price ?? Big((draft.orderType === 'market' && (instrument.lastPrice ?? sides.asks[0]?.price)) || 0);
  if (!price.gt(0)) return ZERO;
  const worst = draft.orderType === 'limit' || draft.orderType === 'stopLimit' ? price : price.plus(collar(instrument));
  const lotWithFee = max(Big(instrument.takerFee), Big(instrument.makerFee)).plus(1).times(lot);
  return min(lotsFor(money.times(share), price.times(lotWithFee)), lotsFor(money, worst.times(lotWithFee))).times(lot);
}
