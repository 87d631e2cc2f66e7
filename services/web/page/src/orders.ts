// The user's orders and fills. Open orders can be changed and cancelled.

import type { Account } from './account';
import { client, hasStatus, showOutcome, type Fill, type Instrument, type Order } from './api';
import { ChangeDialog } from './change';
import { condition, stopLossEnd, waitingStopLoss } from './conditions';
import { isQuestion, otherOutcome } from './contracts';
import { choices, find, make, oncePerFrame, Rows } from './dom';
import { clock, money, orderType, price, quantity, TIMES_IN_FORCE, words } from './format';

const TABS = [['open', 'Open'], ['fills', 'Fills'], ['history', 'History']] as const;
type Tab = (typeof TABS)[number][0];

const EMPTY: Record<Tab, string> = {
  open: 'You have no open orders.',
  fills: 'Your fills appear here.',
  history: 'Orders that were filled, cancelled or expired appear here.',
};
const TITLES: Record<Tab, string[]> = {
  open: ['Time', 'Order', 'Type', 'Price', 'Filled'],
  fills: ['Time', 'Fill', 'Liquidity', 'Price', 'Fee'],
  history: ['Time', 'Order', 'Type', 'Price', 'Status'],
};

/** In words, as in `Buy 10 AMZN`. */
export const summary = ({ side, quantity: size, symbol }: Order | Fill) => `${side === 'buy' ? 'Buy' : 'Sell'} ${quantity(size)} ${symbol}`;

/** The order's type and conditions, as in `limit, post only`. */
function conditions(order: Order): string {
  const { orderType: type, timeInForce, postOnly, reduceOnly, stopLossPrice } = order;
  const isUsual = timeInForce === (type === 'market' ? 'immediateOrCancel' : type === 'limit' && !stopLossPrice ? 'day' : 'goodTillCancel');
  const inForce = isUsual ? undefined : TIMES_IN_FORCE[timeInForce]?.toLowerCase();
  return [orderType(type), condition(order), inForce, postOnly && 'post only', reduceOnly && 'reduce only'].filter(Boolean).join(', ');
}

export class Orders {
  private tab: Tab = 'open';
  private instruments: Instrument[] = [];
  private readonly open: Rows<Order>;
  private readonly fills: Rows<Fill>;
  private readonly history: Rows<Order>;
  private readonly change = new ChangeDialog();
  private readonly draw = oncePerFrame(() => this.render());

  constructor(private readonly account: Account) {
    const list = find('#mine');
    this.open = new Rows(list, (order) => this.openRow(order));
    this.fills = new Rows(list, (fill) => this.fillRow(fill));
    this.history = new Rows(list, (order) => this.closedRow(order));
    const press = choices<Tab>(find('#tabs'), [...TABS], (tab) => {
      this.tab = tab;
      this.draw();
    });
    press(this.tab);
    find('#cancel-all').addEventListener('click', () => void this.cancelAll());
  }

  show(instruments: Instrument[]) {
    const isNew = ({ symbol }: Instrument) => !this.instruments.some((known) => known.symbol === symbol);
    if (instruments.some(isNew)) for (const rows of [this.open, this.fills, this.history]) rows.invalidate();
    this.instruments = instruments;
    this.draw();
  }

  update() {
    this.draw();
  }

  private render() {
    const { account, tab } = this;
    const { open } = account;
    find('#tabs [data-value=open]').textContent = open.length > 0 ? `Open ${open.length}` : 'Open';
    find('#cancel-all').hidden = open.length === 0;
    const items = { open, fills: account.fills, history: account.closed }[tab];
    if (tab === 'open') this.open.show(open);
    else if (tab === 'fills') this.fills.show(account.fills);
    else this.history.show(account.closed);
    const titles = find('#mine-titles');
    titles.hidden = items.length === 0;
    titles.replaceChildren(...TITLES[tab].map((title) => make('span', {}, title)));
    const empty = find('#mine-empty');
    empty.hidden = items.length > 0;
    empty.textContent = EMPTY[tab];
  }

  private price(text: string, symbol: string) {
    const instrument = this.instruments.find((known) => known.symbol === symbol);
    return instrument ? price(text, instrument) : text;
  }

  /** The limit and the stop price. */
  private limits(order: Order) {
    const { symbol, price: limit } = order;
    const stopPrice = order.stopPrice ?? waitingStopLoss(order);
    const isNo = order.side === 'sell' && !order.reduceOnly && isQuestion(this.instruments.find((known) => known.symbol === symbol));
    const texts = [limit && this.price(limit, symbol), limit && isNo && `No at ${this.price(otherOutcome(limit, limit.split('.')[1]?.length), symbol)}`, stopPrice && `stop ${this.price(stopPrice, symbol)}`];
    return texts.filter(Boolean).join(', ') || 'market';
  }

  /** Names an order in the dialog that changes it. */
  private subject(order: Order) {
    const isNo = order.side === 'sell' && this.instruments.some((known) => known.symbol === order.symbol && isQuestion(known));
    return isNo ? `${summary(order)}. The price is that of Yes, so a higher one makes No cheaper` : summary(order);
  }

  private row(kind: string, cells: (string | HTMLElement)[]) {
    return make('li', { class: kind }, ...cells.map((cell) => (typeof cell === 'string' ? make('span', {}, cell) : cell)));
  }

  private openRow(order: Order) {
    const name = `${summary(order)}, order ${order.id}`;
    const change = make('button', { type: 'button', 'aria-label': `Change ${name}` }, 'Change');
    change.addEventListener('click', () => this.change.open(order, this.subject(order)));
    const cancel = make('button', { type: 'button', 'aria-label': `Cancel ${name}` }, 'Cancel');
    cancel.addEventListener('click', () => void this.cancel(order));
    return this.row(order.side, [
      clock(order.creationTime),
      summary(order),
      conditions(order),
      this.limits(order),
      `${quantity(order.filledQuantity)} of ${quantity(order.quantity)}`,
      make('span', { class: 'actions' }, change, cancel),
    ]);
  }

  private closedRow(order: Order) {
    const { filledQuantity: filled, quantity: all, averagePrice, symbol, status } = order;
    const isPartial = filled !== '0' && filled !== all;
    const end = stopLossEnd(order, [...this.account.open, ...this.account.closed]) ?? words(status);
    return this.row(order.side, [
      clock(order.creationTime),
      summary(order),
      conditions(order),
      averagePrice ? this.price(averagePrice, symbol) : this.limits(order),
      isPartial ? `${end}, ${quantity(filled)} filled` : end,
    ]);
  }

  private fillRow(fill: Fill) {
    const currency = this.instruments.find(({ symbol }) => symbol === fill.symbol)?.currency ?? null;
    const liquidity = fill.maker === null ? 'auction' : fill.maker ? 'maker' : 'taker';
    return this.row(`${fill.side} ${fill.state}`, [
      clock(fill.time),
      summary(fill),
      fill.state === 'done' ? liquidity : `${liquidity}, ${fill.state}`,
      this.price(fill.price, fill.symbol),
      fill.fee === null ? '–' : money(fill.fee, currency),
    ]);
  }

  private async cancel(order: Order) {
    await showOutcome(find('#mine-answer'), async () => {
      const { status } = await client().cancelOrder(order.id).catch(async (error: unknown) => {
        if (!hasStatus(error, 404)) throw error;
        // Another key or session has entered it.
        await client().cancelParticipantOrder(order.id);
        return { status: 'cancelled' };
      });
      return status === 'cancelled' ? `Cancelled: ${summary(order)}.` : `${summary(order)}: ${words(status)}.`;
    });
  }

  private async cancelAll() {
    await showOutcome(find('#mine-answer'), async () => {
      await client().cancelParticipantOrders();
      return 'All open orders are cancelled.';
    });
  }
}
