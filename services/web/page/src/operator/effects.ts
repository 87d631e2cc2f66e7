// What a settlement or a bust would do to money, for the operator who gives it and the one who approves it.

import Big from 'big.js';
import type { Contract } from '../api';
import { fullQuestion, resultText } from '../contracts';
import { make, type Child } from '../dom';
import { dateTime, decimal, exactMoney, quantity } from '../format';
import { heldText, type Position } from '../holding';
import { facts, note, table } from '../parts';

export interface Trade {
  id: string;
  time: number;
  symbol: string;
  inContract: boolean;
  price: string;
  quantity: string;
  buyer: string | null;
  buyerAccount: string | null;
  seller: string | null;
  sellerAccount: string | null;
  state: 'done' | 'corrected' | 'busted';
}

interface Side {
  accounts: number;
  quantity: string;
  payment: string;
}

interface Settlement {
  symbol: string;
  contract: Contract;
  currency: string;
  price: string;
  void: boolean;
  lastPrice: string | null;
  long: Side;
  short: Side;
  largest: Position[];
}

export interface Effects {
  settlements: Settlement[];
  trade?: Trade;
}

/** A participant, with the account that has traded if that has another name. */
export const party = (name: string | null, account: string | null) => (name && account && account !== name ? `${name} (${account})` : (name ?? account ?? '–'));

export const tradeFacts = ({ id, time, symbol, price, quantity: size, buyer, buyerAccount, seller, sellerAccount }: Trade) =>
  facts([
    [`Trade ${id}`, `${quantity(size)} ${symbol} at ${decimal(price)}`],
    ['Time', dateTime(time)],
    ['Buyer', party(buyer, buyerAccount)],
    ['Seller', party(seller, sellerAccount)],
  ]);

function settlement({ symbol, contract, currency, price, void: isVoid, lastPrice, long, short, largest }: Settlement): Child[] {
  const isQuestion = Big(contract.cap).eq(1);
  const side = (name: string, { accounts, quantity: size, payment }: Side): [string, Child] => [
    `${quantity(size)} ${name} in ${quantity(accounts)} ${accounts === 1 ? 'account' : 'accounts'}`,
    `get ${exactMoney(payment, currency)}`,
  ];
  const isSurprise = lastPrice !== null && Big(price).minus(lastPrice).abs().times(2).gt(contract.cap);
  const rows = largest.map((position) => [position.account, heldText(position), exactMoney(position.value, currency)]);
  return [
    make('h3', {}, `${symbol}: ${fullQuestion(contract)}`),
    facts([
      ['Result', make('span', { class: 'amount' }, resultText(contract, price, isVoid))],
      [isQuestion ? 'Last price of Yes' : 'Last price', lastPrice ? decimal(lastPrice) : 'no trade'],
      side(isQuestion ? 'Yes' : 'long', long),
      side(isQuestion ? 'No' : 'short', short),
    ]),
    isSurprise ? make('p', { class: 'warning' }, 'The last price suggested another result.') : undefined,
    rows.length > 0 ? table(['Largest holders', '>Position', '>Payment'], rows, '') : undefined,
  ];
}

function timing(settlements: Settlement[]): HTMLElement {
  const wait = Math.min(...settlements.map(({ contract }) => contract.waitSeconds));
  return note(wait > 0 ? `Payments begin ${quantity(wait)} seconds after the announcement, unless the result is stopped.` : 'The positions are paid at once, which cannot be undone.');
}

/** The highest final prices come first, so that an event begins with its winner. */
export function describeEffects({ settlements, trade }: Effects): Child[] {
  const sorted = settlements.toSorted((one, other) => Big(other.price).cmp(one.price));
  return [trade && tradeFacts(trade), ...sorted.flatMap(settlement), sorted.length > 0 ? timing(sorted) : undefined];
}
