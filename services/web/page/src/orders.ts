// The user's orders and fills. Open orders can be changed and cancelled.

import { fillKey, type Account } from './account';
import { client, hasStatus, type Fill, type Instrument, type Order } from './api';
import { KnownInstruments } from './catalog';
import { ChangeDialog } from './change';
import { condition, stopEnd, waitingStopLoss } from './conditions';
import { flipped, wording, type Wording } from './contracts';
import { choices, find, make, oncePerFrame, Rows } from './dom';
import { clearAnswer, showOutcome } from './entry';
import { average, money, orderType, price, quantity, TIMES_IN_FORCE, words } from './format';
import { shortTime } from './parts';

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

/** An order or a fill in its owner's words. A row is drawn again when this changes. */
interface Line<T> extends Wording {
  item: T;
  /** False until the instrument is loaded. No price is shown before, since it might be that of the other answer. */
  isKnown: boolean;
  mayTrade: boolean;
}

/** The order's type and conditions, as in `limit, post only`. */
function conditions(order: Order): string {
  const { orderType: type, timeInForce, postOnly, reduceOnly, stopLossPrice } = order;
  const isUsual = timeInForce === (type === 'market' ? 'immediateOrCancel' : type === 'limit' && !stopLossPrice ? 'day' : 'goodTillCancel');
  const inForce = isUsual ? undefined : TIMES_IN_FORCE[timeInForce]?.toLowerCase();
  return [orderType(type), condition(order), order.triggered && 'triggered', inForce, postOnly && 'post only', reduceOnly && 'reduce only'].filter(Boolean).join(', ');
}

export class Orders {
  private tab: Tab = 'open';
  private readonly open: Rows<Line<Order>>;
  private readonly fills: Rows<Line<Fill>>;
  private readonly history: Rows<Line<Order>>;
  private readonly change = new ChangeDialog();
  private readonly draw = oncePerFrame(() => this.render());
  private readonly instruments = new KnownInstruments(this.draw);

  constructor(private readonly account: Account) {
    const list = find('#mine');
    this.open = new Rows(list, ({ item }) => item.id, (line) => this.openRow(line));
    this.fills = new Rows(list, ({ item }) => fillKey(item), (line) => this.fillRow(line));
    this.history = new Rows(list, ({ item }) => item.id, (line) => this.closedRow(line));
    const press = choices<Tab>(find('#tabs'), [...TABS], (tab) => {
      this.tab = tab;
      this.draw();
    });
    press(this.tab);
    find('#cancel-all').addEventListener('click', () => void this.cancelAll());
  }

  show(instruments: Instrument[]) {
    this.instruments.add(instruments);
    this.draw();
  }

  update() {
    this.draw();
  }

  /** Removes what the user was told about another instrument, or the previous user about hers. */
  reset() {
    clearAnswer(find('#mine-answer'));
  }

  private render() {
    const { account, tab } = this;
    const { open } = account;
    find('#tabs [data-value=open]').textContent = open.length > 0 ? `Open ${open.length}` : 'Open';
    find('#cancel-all').hidden = open.length === 0 || !account.may('trade');
    const items = { open, fills: account.fills, history: account.closed }[tab];
    if (tab === 'open') this.open.show(open.map((order) => this.line(order, order.reduceOnly)));
    else if (tab === 'fills') this.fills.show(account.fills.map((fill) => this.line(fill, account.order(fill.orderId)?.reduceOnly)));
    else this.history.show(account.closed.map((order) => this.line(order, order.reduceOnly)));
    const titles = find('#mine-titles');
    titles.hidden = items.length === 0;
    titles.replaceChildren(...TITLES[tab].map((title) => make('span', {}, title)));
    const empty = find('#mine-empty');
    empty.hidden = items.length > 0;
    empty.textContent = EMPTY[tab];
  }

  private line<T extends Order | Fill>(item: T, reduceOnly: boolean | undefined): Line<T> {
    const instrument = this.instruments.get(item.symbol);
    const worded = instrument ? wording({ ...item, reduceOnly }, instrument) : { summary: `${quantity(item.quantity)} ${item.symbol}` };
    return { item, ...worded, isKnown: !!instrument, mayTrade: this.account.may('trade') };
  }

  /** A price of the exchange as that of the line's answer. */
  private price(text: string, { item, answer }: Line<Order | Fill>) {
    const instrument = this.instruments.get(item.symbol);
    return instrument ? price(average(answer === 'No' ? flipped(text) : text, instrument.priceDecimals), instrument) : '…';
  }

  /** The limit, and the stop price while the order waits for it. */
  private limits(line: Line<Order>) {
    const { price: limit, stopPrice, triggered } = line.item;
    const stop = triggered ? undefined : (stopPrice ?? waitingStopLoss(line.item));
    return [limit && this.price(limit, line), stop && `stop ${this.price(stop, line)}`].filter(Boolean).join(', ') || 'market';
  }

  private row(kind: string, cells: (string | HTMLElement)[]) {
    return make('li', { class: kind }, ...cells.map((cell) => (typeof cell === 'string' ? make('span', {}, cell) : cell)));
  }

  private openRow(line: Line<Order>) {
    const { item: order, summary, isKnown, mayTrade } = line;
    const name = `${summary}, order ${order.id}`;
    const change = make('button', { type: 'button', 'aria-label': `Change ${name}` }, 'Change');
    change.addEventListener('click', () => this.change.open(order, line));
    const cancel = make('button', { type: 'button', 'data-sends': '', 'aria-label': `Cancel ${name}` }, 'Cancel');
    cancel.addEventListener('click', () => void this.cancel(line));
    return this.row(order.side, [
      shortTime(order.creationTime),
      summary,
      conditions(order),
      this.limits(line),
      `${quantity(order.filledQuantity)} of ${quantity(order.quantity)}`,
      make('span', { class: 'actions' }, ...(mayTrade ? [isKnown ? change : undefined, cancel] : [])),
    ]);
  }

  private closedRow(line: Line<Order>) {
    const { item: order, summary } = line;
    const { filledQuantity: filled, quantity: all, averagePrice, status, cancelReason } = order;
    const isPartial = filled !== '0' && filled !== all;
    const end = stopEnd(order, [...this.account.open, ...this.account.closed]) ?? (cancelReason === 'selfTrade' ? 'cancelled: met your own order' : words(status));
    return this.row(order.side, [
      shortTime(order.creationTime),
      summary,
      conditions(order),
      averagePrice ? this.price(averagePrice, line) : this.limits(line),
      isPartial ? `${end}, ${quantity(filled)} filled` : end,
    ]);
  }

  private fillRow(line: Line<Fill>) {
    const { item: fill, summary } = line;
    const liquidity = fill.maker === null ? 'auction' : fill.maker ? 'maker' : 'taker';
    return this.row(`${fill.side} ${fill.state}`, [
      shortTime(fill.time),
      summary,
      fill.state === 'done' ? liquidity : `${liquidity}, ${fill.state}`,
      this.price(fill.price, line),
      fill.fee === null ? '–' : money(fill.fee, this.instruments.get(fill.symbol)?.currency ?? null),
    ]);
  }

  private async cancel({ item: order, summary }: Line<Order>) {
    await showOutcome(find('#mine-answer'), async () => {
      const { status } = await client().cancelOrder(order.id).catch(async (error: unknown) => {
        if (!hasStatus(error, 404)) throw error;
        // Another key or session has entered it.
        await client().cancelParticipantOrder(order.id);
        return { status: 'cancelled' };
      });
      return status === 'cancelled' ? `Cancelled: ${summary}.` : `${summary}: ${words(status)}.`;
    });
  }

  private async cancelAll() {
    await showOutcome(find('#mine-answer'), async () => {
      await client().cancelParticipantOrders();
      return 'All open orders are cancelled.';
    });
  }
}
