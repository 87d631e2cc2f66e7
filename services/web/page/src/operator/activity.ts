// The orders and the statement of one participant.

import { errorText, type Order } from '../api';
import { make } from '../dom';
import { dateTime, decimal, orderType, quantity, words } from '../format';
import { note, panel, table } from '../parts';
import { admin } from './admin';

interface Movement {
  time: number;
  account: string;
  type: string;
  asset: string;
  amount: string;
  balance: string;
  tradeId: string | null;
}

/** The rows on one page of a list. */
const ROWS = 20;

/** One list of a participant. `name` is the parameter of the view that selects its page, so that each list is paged by itself. */
async function list<Answer>(title: string, name: string, id: string, path: string, view: URLSearchParams, draw: (answer: Answer) => HTMLElement) {
  const link = (text: string, before?: string) => {
    const target = new URLSearchParams(view);
    if (before) target.set(name, before);
    else target.delete(name);
    return make('a', { href: `#participants/${id}?${target}`, 'aria-label': `${text}: ${title}` }, text);
  };
  const page = view.get(name);
  try {
    const query = `limit=${ROWS}${page ? `&before=${encodeURIComponent(page)}` : ''}`;
    const answer = await admin<Answer & { next?: string | null }>('GET', `participants/${encodeURIComponent(id)}/${path}${query}`);
    return panel(title, [], draw(answer), make('p', { class: 'pages' }, page ? link('Newest') : undefined, answer.next ? link('Older', answer.next) : undefined));
  } catch (error) {
    // The buttons of the other panels must stay usable.
    return panel(title, [], note(errorText(error)));
  }
}

const orderTable = (ifEmpty: string) => ({ orders }: { orders: Order[] }) => {
  const rows = orders.map(({ id, creationTime, symbol, side, orderType: type, price, quantity: all, filledQuantity, status }) => {
    return [id, dateTime(creationTime), symbol, `${side}, ${orderType(type)}`, price ? decimal(price) : '–', quantity(all), quantity(filledQuantity), words(status)];
  });
  return table(['Order', 'Time', 'Instrument', 'Type', '>Price', '>Quantity', '>Filled', 'Status'], rows, ifEmpty);
};

function movementTable({ movements }: { movements: Movement[] }) {
  const rows = movements.map(({ time, account, type, tradeId, asset, amount, balance }) => {
    return [dateTime(time), account, `${words(type)}${tradeId ? ` ${tradeId}` : ''}`, asset, decimal(amount), decimal(balance)];
  });
  return table(['Time', 'Account', 'Reason', 'Asset', '>Amount', '>Balance'], rows, 'There are no movements.');
}

export const activity = (id: string, view: URLSearchParams) =>
  Promise.all([
    list('Open orders', 'open', id, 'orders?status=open&', view, orderTable('There are no open orders.')),
    list('Closed orders', 'closed', id, 'orders?status=closed&', view, orderTable('There are no closed orders.')),
    list('Statement', 'statement', id, 'movements?', view, movementTable),
  ]);
