// The trades of the day, which can be busted and corrected.

import { make } from '../dom';
import type { Field } from '../fields';
import { dateTime, decimal } from '../format';
import { actions, badge, panel, table } from '../parts';
import { action, admin, pages } from './admin';
import { party, tradeFacts, type Trade } from './effects';

const PAGE_SIZE = 50;
const KINDS = { done: 'good', corrected: 'warning', busted: 'bad' } as const;

const DEBT: Field = {
  name: 'allowDebt',
  label: 'If a balance falls below zero',
  options: [['no', 'change nothing, and show it'], ['yes', 'leave the debt']],
  convert: (text) => text === 'yes',
};

function row(trade: Trade) {
  const { id, time, symbol, inContract, price, quantity, state } = trade;
  const content = [tradeFacts(trade)];
  const fields: Field[] = [{ name: 'price', label: 'Price', kind: 'decimal', value: price }, { name: 'quantity', label: 'Quantity', kind: 'decimal', value: quantity }, DEBT];
  const buttons = actions(
    action('Correct', `trade ${id}`, { path: 'trades/correct', body: { trade: id }, content, fields }),
    action('Bust', `trade ${id}`, { path: 'trades/bust', body: { trade: id }, content, fields: [DEBT], isDangerous: true }),
  );
  const parties = [party(trade.buyer, trade.buyerAccount), party(trade.seller, trade.sellerAccount)];
  return [id, dateTime(time), symbol, decimal(price), decimal(quantity), ...parties, badge(state, KINDS[state]), state === 'busted' || inContract ? undefined : buttons];
}

export async function trades(query: URLSearchParams) {
  const { trades: all } = await admin<{ trades: Trade[] }>('GET', `trades?limit=${PAGE_SIZE}&${query}`);
  const titles = ['Trade', 'Time', 'Symbol', '>Price', '>Quantity', 'Buyer', 'Seller', 'State', ''];
  const { debts } = await admin<{ debts: { participant: number; account: string; asset: string; amount: string }[] }>('GET', 'debts');
  const owed = debts.map(({ participant, account, asset, amount }) => [make('a', { href: `#participants/${participant}` }, account), `${decimal(amount)} ${asset}`]);
  const debtors = debts.length > 0 ? [panel('Debts after busts and corrections', [], table(['Account', '>Owes'], owed, ''))] : [];
  return [...debtors, panel('Trades of the day', [], table(titles, all.map(row), query.has('search') ? 'No trade matches.' : 'There are no trades.'), pages('trades', query, all[PAGE_SIZE - 1]?.id))];
}
