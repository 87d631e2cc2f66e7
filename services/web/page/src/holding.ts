// A position in a contract, as its holder and operators read it.

import Big from 'big.js';
import { otherOutcome } from './contracts';
import { make, type Child } from './dom';
import { average, decimal, decimalsOf, exactMoney, quantity } from './format';

export interface Position {
  account: string;
  symbol: string;
  currency: string;
  quantity: string;
  entryPrice: string | null;
  markPrice: string;
  cost: string;
  value: string;
  maxPayout: string;
  realized: string;
  unrealized: string;
  settlement?: { paid: string };
}

/** The answer that is held, if the contract is a question. Only there is the largest payment equal to the quantity. */
export function heldAnswer({ quantity: size, maxPayout }: Position): 'Yes' | 'No' | undefined {
  if (!Big(size).abs().eq(maxPayout)) return undefined;
  return Big(size).gt(0) ? 'Yes' : 'No';
}

/** As in `10 No`, or `10 short`. */
export const heldText = (position: Position) => `${quantity(Big(position.quantity).abs())} ${heldAnswer(position) ?? (Big(position.quantity).gt(0) ? 'long' : 'short')}`;

/** A gain or a loss. */
export function signed(amount: string, currency: string): Child {
  if (Big(amount).eq(0)) return exactMoney(amount, currency);
  const isGain = Big(amount).gt(0);
  return make('span', { class: `change ${isGain ? 'up' : 'down'}` }, `${isGain ? '+' : '−'}${exactMoney(amount.replace('-', ''), currency)}`);
}

export const POSITION_TITLES = ['Account', '>Position', '>Entry price', '>Cost', '>Pays at most', '>Open result', '>Realized'];

export function positionCells(position: Position): Child[] {
  const { account, currency, entryPrice, markPrice, cost, maxPayout, unrealized, realized } = position;
  const entry = average(heldAnswer(position) === 'No' ? otherOutcome(entryPrice ?? 0) : (entryPrice ?? 0), decimalsOf(markPrice));
  return [account, heldText(position), decimal(entry), exactMoney(cost, currency), exactMoney(maxPayout, currency), signed(unrealized, currency), signed(realized, currency)];
}
