// The user's positions in contracts, open and closed: kept and shown.

import Big from 'big.js';
import { request, type ContractState } from './api';
import { askToClose } from './closing';
import { instrumentLink } from './contracts';
import { make } from './dom';
import { dateTime, exactMoney, quantity } from './format';
import { POSITION_TITLES, positionCells, signed, type Position } from './holding';
import { actions, badge, button, note, panel, table } from './parts';
import type { Message, Stream } from './stream';

/** A position, or a part of one, that a fill or a settlement has closed. */
interface Closed {
  time: number;
  account: string;
  symbol: string;
  question: string;
  outcome: string | null;
  side: 'yes' | 'no';
  closedBy: 'trade' | 'settlement' | 'void';
  quantity: string;
  currency: string;
  cost: string;
  payment: string;
  result: string;
}

/** A movement of the type `settlement`. Settlements before rules 11 are known only from these, and a loss has none. */
interface Payment {
  account: string;
  symbol: string;
  asset: string;
  amount: string;
  time: number;
}

/** The most positions that are requested: one page of the API. */
const MAX_POSITIONS = 1_000;
/** The most closed positions and payments that are shown. */
const MAX_PAST = 100;

const load = <T>(path: string) => request<T>('GET', path).catch(() => undefined);

export class Positions {
  private open: Position[] = [];
  private hasMore = false;
  /** The newest first. */
  private closed: Closed[] = [];
  private payments: Payment[] = [];
  private lacksPast = false;
  private token?: string;
  private unsubscribe = () => {};
  private isLoading = false;
  private isOutdated = false;

  constructor(
    private readonly stream: Stream,
    private readonly stateOf: (symbol: string) => ContractState | undefined,
    private readonly mayTrade: () => boolean,
    private readonly select: (symbol: string) => void,
    private readonly onChange: () => void,
  ) {}

  /** Follows the positions of this token's owner, or none. */
  follow(token: string | undefined) {
    if (token === this.token) return;
    this.token = token;
    this.unsubscribe();
    this.unsubscribe = () => {};
    [this.open, this.closed, this.payments] = [[], [], []];
    this.onChange();
    if (!token) return;
    this.unsubscribe = this.stream.subscribe<Message & { positions: Position[] }>({ subscribe: 'positions', token }, ({ after, positions }) => {
      this.lacksPast ||= after === undefined || positions.some((position) => this.hasShrunk(position));
      void this.load();
    });
  }

  private hasShrunk({ account, symbol, quantity: size }: Position): boolean {
    const before = this.open.find((known) => known.account === account && known.symbol === symbol);
    return !before || Big(size).minus(before.quantity).times(before.quantity).lte(0);
  }

  /** Requests the positions, whose results move with the last price without a message. Changes that come meanwhile cause one further request. */
  async load() {
    this.isOutdated = true;
    if (this.isLoading) return;
    this.isLoading = true;
    while (this.isOutdated && this.token) {
      const [token, lacksPast]: [string, boolean] = [this.token, this.lacksPast];
      this.isOutdated = this.lacksPast = false;
      const [page, closed, paid] = await Promise.all([
        load<{ positions: Position[]; next: string | null }>(`/v1/position?limit=${MAX_POSITIONS}`),
        lacksPast ? load<{ positions: Closed[] }>(`/v1/position/closed?limit=${MAX_PAST}`) : undefined,
        lacksPast ? load<{ movements: Payment[] }>(`/v1/movement?type=settlement&limit=${MAX_PAST}`) : undefined,
      ]);
      if (token !== this.token) continue;
      if (page) [this.open, this.hasMore] = [page.positions, Boolean(page.next)];
      if (closed && paid) [this.closed, this.payments] = [closed.positions, paid.movements];
      else this.lacksPast ||= lacksPast;
      this.onChange();
    }
    this.isLoading = false;
  }

  /** The payments that the closed positions do not show. */
  private get otherPayments(): Payment[] {
    return this.payments.filter(({ account, symbol }) => !this.closed.some((closed) => closed.closedBy !== 'trade' && closed.account === account && closed.symbol === symbol));
  }

  /** What the settlement of a contract has meant for each of the user's accounts. */
  settlementOf(symbol: string | undefined): HTMLElement[] {
    const line = (amount: string, currency: string, cost?: string) =>
      cost && Big(amount).eq(0)
        ? make('p', { class: 'paid lost' }, `Your position has lost. It cost ${exactMoney(cost, currency)}, and paid nothing.`)
        : make('p', { class: 'paid' }, `You were paid ${exactMoney(amount, currency)}.`);
    return [
      ...this.closed.filter((closed) => closed.symbol === symbol && closed.closedBy !== 'trade').map(({ payment, currency, cost }) => line(payment, currency, cost)),
      ...this.otherPayments.filter((payment) => payment.symbol === symbol).map(({ amount, asset }) => line(amount, asset)),
    ];
  }

  /** A panel with at most `limit` positions, those in the contract `first` at the top. There is none without positions. */
  panel(limit = MAX_POSITIONS, first?: string): HTMLElement[] {
    if (this.open.length === 0) return [];
    const shown = this.open.toSorted((one, other) => Number(other.symbol === first) - Number(one.symbol === first)).slice(0, limit);
    const more = shown.length < this.open.length ? 'The view Account has your other positions.' : this.hasMore ? `Only ${quantity(limit)} positions are shown.` : '';
    return [panel('Positions', [], table(['Contract', ...POSITION_TITLES, ''], shown.map((position) => this.row(position)), ''), more && note(more))];
  }

  historyPanels(): HTMLElement[] {
    const closed = this.closed.map(({ symbol, question, outcome, time, side, quantity: size, closedBy, cost, payment, result, currency }) => [
      instrumentLink(symbol, this.select),
      outcome ? `${question} – ${outcome}` : question,
      dateTime(time),
      badge(closedBy, 'plain'),
      `${quantity(size)} ${side === 'yes' ? 'Yes' : 'No'}`,
      exactMoney(cost, currency),
      exactMoney(payment, currency),
      signed(result, currency),
    ]);
    const paid = this.otherPayments.map(({ symbol, account, time, amount, asset }) => [instrumentLink(symbol, this.select), account, dateTime(time), exactMoney(amount, asset)]);
    const titles = ['Contract', 'Question', 'Time', 'Closed by', '>Position', '>Cost', '>Payment', '>Result'];
    const about = note(`The amounts are without fees.${closed.length < MAX_PAST ? '' : ` Only the latest ${MAX_PAST} are shown.`}`);
    return [
      ...(closed.length > 0 ? [panel('Closed positions', [], table(titles, closed, ''), about)] : []),
      ...(paid.length > 0 ? [panel('Earlier settlements', [], table(['Contract', 'Account', 'Time', '>Payment'], paid, ''))] : []),
    ];
  }

  private row(position: Position) {
    const { symbol, account } = position;
    const close = this.mayTrade() ? actions(button('Close', () => void askToClose(position), `${symbol} in ${account}`)) : undefined;
    return [instrumentLink(symbol, this.select), ...positionCells(position), this.stateOf(symbol) === 'trading' ? close : 'awaits settlement'];
  }
}
