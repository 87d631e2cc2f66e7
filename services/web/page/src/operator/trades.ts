// The trades of the day, which can be busted and corrected.

import { make } from '../dom';
import type { Field } from '../form';
import { clock, decimal } from '../format';
import { actions, badge, panel, table } from '../parts';
import { action, admin, pages } from './admin';

interface Trade {
  id: string;
  time: number;
  symbol: string;
  price: string;
  quantity: string;
  buyer: string | null;
  seller: string | null;
  state: 'done' | 'corrected' | 'busted';
}

const PAGE_SIZE = 50;
const KINDS = { done: 'good', corrected: 'warning', busted: 'bad' } as const;

const DEBT: Field = {
  name: 'allowDebt',
  label: 'If a balance falls below zero',
  options: [['no', 'change nothing, and show it'], ['yes', 'leave the debt']],
  convert: (text) => text === 'yes',
};

function row({ id, time, symbol, price, quantity, buyer, seller, state }: Trade) {
  const about = `${decimal(quantity)} ${symbol} at ${decimal(price)}, from ${seller ?? 'an unknown seller'} to ${buyer ?? 'an unknown buyer'}.`;
  const fields: Field[] = [{ name: 'price', label: 'Price', kind: 'decimal', value: price }, { name: 'quantity', label: 'Quantity', kind: 'decimal', value: quantity }, DEBT];
  const buttons = actions(
    action('Correct', `trade ${id}`, { path: 'trades/correct', body: { trade: id }, about, fields }),
    action('Bust', `trade ${id}`, { path: 'trades/bust', body: { trade: id }, about, fields: [DEBT], isDangerous: true }),
  );
  return [id, clock(time), symbol, decimal(price), decimal(quantity), buyer ?? '–', seller ?? '–', badge(state, KINDS[state]), state === 'busted' ? undefined : buttons];
}

export async function trades(query: URLSearchParams) {
  const { trades: all } = await admin<{ trades: Trade[] }>('GET', `trades?limit=${PAGE_SIZE}&${query}`);
  const titles = ['Trade', 'Time', 'Symbol', '>Price', '>Quantity', 'Buyer', 'Seller', 'State', ''];
  const { debts } = await admin<{ debts: { participant: number; account: string; asset: string; amount: string }[] }>('GET', 'debts');
  const owed = debts.map(({ participant, account, asset, amount }) => [make('a', { href: `#participants/${participant}` }, account), `${decimal(amount)} ${asset}`]);
  const debtors = debts.length > 0 ? [panel('Debts after busts and corrections', [], table(['Account', '>Owes'], owed, ''))] : [];
  return [...debtors, panel('Trades of the day', [], table(titles, all.map(row), 'There are no trades.'), pages('trades', query, all[PAGE_SIZE - 1]?.id))];
}
