// The user's positions in contracts and the payments at their settlement: kept, shown and closed.

import Big from 'big.js';
import { client, request, showOutcome, type ContractState, type NewOrder } from './api';
import { otherOutcome } from './contracts';
import { make } from './dom';
import { dateTime, decimal, exactMoney, quantity } from './format';
import { actions, button, note, panel, table } from './parts';
import type { Message, Stream } from './stream';
import { sendOnce } from './unresolved';

interface Position {
  account: string;
  symbol: string;
  currency: string;
  quantity: string;
  entryPrice: string | null;
  cost: string;
  maxPayout: string;
  realized: string;
  unrealized: string;
  settlement?: { paid: string };
}

/** A movement of the type `settlement`. */
interface Payment {
  account: string;
  symbol: string;
  asset: string;
  amount: string;
  time: number;
}

/** The most positions that are requested: one page of the API. */
const MAX_POSITIONS = 1_000;
/** The most payments that are kept. */
const MAX_PAYMENTS = 100;

const signed = (amount: string, currency: string) =>
  Big(amount).eq(0) ? exactMoney(amount, currency) : make('span', { class: `change ${Big(amount).gt(0) ? 'up' : 'down'}` }, `${Big(amount).gt(0) ? '+' : '−'}${exactMoney(amount.replace('-', ''), currency)}`);

/** The size in words, and the entry price of what is held. Only in a question is the largest payment equal to the quantity. */
function held({ quantity: size, maxPayout, entryPrice }: Position): [string, string] {
  const [units, isLong] = [Big(size).abs(), Big(size).gt(0)];
  const entry = entryPrice ?? '0';
  if (!units.eq(maxPayout)) return [`${quantity(units)} ${isLong ? 'long' : 'short'}`, decimal(entry)];
  return isLong ? [`${quantity(units)} Yes`, decimal(entry)] : [`${quantity(units)} No`, decimal(otherOutcome(entry, entry.split('.')[1]?.length))];
}

export class Positions {
  private open: Position[] = [];
  private hasMore = false;
  /** The newest first. */
  private payments: Payment[] = [];
  private lacksPayments = false;
  private token?: string;
  private unsubscribe = () => {};
  private isLoading = false;
  private isOutdated = false;
  private isClosing = false;
  /** Holds the outcome of the last press of Close. Views are drawn whole, so they get copies of it. */
  private readonly answer = make('p', { class: 'answer', role: 'status' });

  constructor(
    private readonly stream: Stream,
    private readonly states: ReadonlyMap<string, ContractState>,
    private readonly select: (symbol: string) => void,
    private readonly onChange: () => void,
  ) {}

  /** Follows the positions of this token's owner, or none. */
  follow(token: string | undefined) {
    if (token === this.token) return;
    this.token = token;
    this.unsubscribe();
    this.unsubscribe = () => {};
    [this.open, this.payments, this.answer.textContent] = [[], [], ''];
    this.onChange();
    if (!token) return;
    this.unsubscribe = this.stream.subscribe<Message & { positions: Position[] }>({ subscribe: 'positions', token }, ({ after, positions }) => {
      this.lacksPayments ||= after === undefined;
      this.addPayments(positions.flatMap(({ account, symbol, currency, settlement }) => (settlement ? { account, symbol, asset: currency, amount: settlement.paid, time: Date.now() } : [])));
      void this.load();
    });
  }

  /** Requests the positions, whose results move with the last price without a message. Changes that come meanwhile cause one further request. */
  async load() {
    this.isOutdated = true;
    if (this.isLoading) return;
    this.isLoading = true;
    while (this.isOutdated && this.token) {
      this.isOutdated = false;
      const token: string = this.token;
      const [page, history] = await Promise.all([
        request<{ positions: Position[]; next: string | null }>('GET', `/v1/position?limit=${MAX_POSITIONS}`).catch(() => undefined),
        this.lacksPayments ? request<{ movements: Payment[] }>('GET', `/v1/movement?type=settlement&limit=${MAX_PAYMENTS}`).catch(() => undefined) : undefined,
      ]);
      if (token !== this.token) continue;
      if (page) [this.open, this.hasMore] = [page.positions, Boolean(page.next)];
      if (history) this.lacksPayments = false;
      this.addPayments(history?.movements ?? []);
      this.onChange();
    }
    this.isLoading = false;
  }

  private addPayments(added: Payment[]) {
    const unique = new Map([...this.payments, ...added].map((payment) => [`${payment.symbol} ${payment.account}`, payment]));
    this.payments = [...unique.values()].sort((one, other) => other.time - one.time).slice(0, MAX_PAYMENTS);
  }

  /** What the settlement of a contract has paid to each of the user's accounts. */
  paid(symbol: string | undefined): string[] {
    return this.payments.filter((payment) => payment.symbol === symbol).map(({ amount, asset }) => exactMoney(amount, asset));
  }

  /** A panel with at most `limit` positions, those in the contract `first` at the top. There is none if there is nothing to say. */
  panel(limit = MAX_POSITIONS, first?: string): HTMLElement[] {
    if (this.open.length === 0 && !this.answer.textContent) return [];
    const shown = this.open.toSorted((one, other) => Number(other.symbol === first) - Number(one.symbol === first)).slice(0, limit);
    const titles = ['Contract', 'Account', '>Position', '>Entry price', '>Cost', '>Pays at most', '>Open result', '>Realized', ''];
    const more = shown.length < this.open.length ? 'The view Account has your other positions.' : this.hasMore ? `Only ${quantity(limit)} positions are shown.` : '';
    const rows = table(titles, shown.map((position) => this.row(position)), 'You have no open positions.');
    return [panel('Positions', [], rows, this.answer.cloneNode(true), more && note(more))];
  }

  paymentsPanel(): HTMLElement[] {
    const rows = this.payments.map(({ symbol, account, time, amount, asset }) => [symbol, account, dateTime(time), exactMoney(amount, asset)]);
    return rows.length === 0 ? [] : [panel('Settlements', [], table(['Contract', 'Account', 'Time', '>Payment'], rows, ''))];
  }

  private row(position: Position) {
    const { symbol, account, currency, cost, maxPayout, unrealized, realized } = position;
    const link = make('a', { href: '#market' }, symbol);
    link.onclick = () => this.select(symbol);
    const close = button('Close', () => void this.close(position), `${symbol} in ${account}`);
    close.toggleAttribute('disabled', this.isClosing);
    const action = this.states.get(symbol) === 'trading' ? actions(close) : 'awaits settlement';
    return [link, account, ...held(position), exactMoney(cost, currency), exactMoney(maxPayout, currency), signed(unrealized, currency), signed(realized, currency), action];
  }

  /** The order is reduce-only, so it opens no opposite position even if the row was outdated. */
  private async close({ account, symbol, quantity: size }: Position) {
    if (this.isClosing) return;
    const body: NewOrder = { account, symbol, side: Big(size).gt(0) ? 'sell' : 'buy', orderType: 'market', quantity: Big(size).abs().toFixed(), reduceOnly: true };
    this.isClosing = true;
    const outcome = showOutcome(this.answer, () =>
      sendOnce('order', body, async ({ idempotencyKey, firstAttemptDay }) => {
        const { filledQuantity: filled } = await client().placeOrder(body, { idempotencyKey }, { firstAttemptDay });
        if (Big(size).abs().eq(filled)) return `Your position in ${symbol} is closed.`;
        throw new Error(`${Big(filled).eq(0) ? 'Nothing' : `Only ${quantity(filled)}`} of your position in ${symbol} was closed: the book has no more orders to trade with.`);
      }),
    );
    this.onChange();
    await outcome;
    this.isClosing = false;
    this.onChange();
  }
}
