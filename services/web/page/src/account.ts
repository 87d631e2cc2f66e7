// The orders, fills and holdings of the token's participant, whichever key has entered them, as the exchange reports them.

import { hasStatus, request, signIn, type Fill, type Holdings, type Order } from './api';
import { isTrailing } from './conditions';
import type { Message, Stream } from './stream';

interface OrderUpdate extends Message {
  orders: Order[];
  executions: Fill[];
}

const TOKEN = 'lockstep-token';
/** The most closed orders and fills that are kept. */
const KEPT = 100;

/** The token may be in the address behind the #, which browsers do not send to servers. It is removed from the address at once. */
function tokenFromAddress(): string | undefined {
  const found = /^#token=(.+)$/.exec(location.hash)?.[1];
  if (found) {
    sessionStorage.setItem(TOKEN, decodeURIComponent(found));
    history.replaceState(null, '', location.pathname);
  }
  return sessionStorage.getItem(TOKEN) ?? undefined;
}

/** Ids count upwards, and may exceed the precision of numbers. */
const newestFirst = ({ id: one }: { id: string }, { id: other }: { id: string }) => other.length - one.length || (one < other ? 1 : -1);

export const isOpen = ({ remainingQuantity }: Order) => remainingQuantity !== '0';

export class Account {
  isSignedIn = false;
  token?: string;
  accounts: Holdings[] = [];
  feeTier = 0;
  private readonly orders = new Map<string, Order>();
  private readonly executions = new Map<string, Fill>();
  private unsubscribe = () => {};
  private isLoading = false;
  private isOutdated = false;

  constructor(
    private readonly stream: Stream,
    private readonly onChange: () => void,
  ) {}

  /** Signs in with the token of the address or of this tab, if there is one. */
  begin() {
    this.enter(tokenFromAddress());
  }

  enter(token: string | undefined) {
    if (token) sessionStorage.setItem(TOKEN, token);
    else sessionStorage.removeItem(TOKEN);
    signIn(token);
    this.token = token;
    this.isSignedIn = Boolean(token);
    this.orders.clear();
    this.executions.clear();
    this.accounts = [];
    this.unsubscribe();
    this.unsubscribe = () => {};
    if (token) {
      this.unsubscribe = this.stream.subscribe<OrderUpdate>({ subscribe: 'orders', token, scope: 'participant' }, (update) => this.update(update));
      void this.load();
    }
    this.onChange();
  }

  /** The account that orders are for. */
  get holdings(): Holdings | undefined {
    return this.accounts[0];
  }

  /** The newest first. */
  get open(): Order[] {
    return [...this.orders.values()].filter(isOpen).sort(newestFirst);
  }

  /** The newest first. */
  get closed(): Order[] {
    return [...this.orders.values()].filter((order) => !isOpen(order)).sort(newestFirst);
  }

  /** The newest first. */
  get fills(): Fill[] {
    return [...this.executions.values()].sort(newestFirst);
  }

  private update({ after, orders, executions }: OrderUpdate) {
    if (after === undefined) {
      // A snapshot has all open orders.
      for (const { id } of this.open) this.orders.delete(id);
      void this.loadClosed();
    }
    for (const order of orders) this.orders.set(order.id, order);
    for (const fill of executions) this.executions.set(`${fill.id} ${fill.side}`, fill);
    for (const { id } of this.closed.slice(KEPT)) this.orders.delete(id);
    for (const { id, side } of this.fills.slice(KEPT)) this.executions.delete(`${id} ${side}`);
    void this.load();
    this.onChange();
  }

  /** Requests the orders that were closed before, or while there was no connection. */
  private async loadClosed() {
    const result = await request<{ orders: Order[] }>('GET', `/v1/participant/order?status=closed&limit=${KEPT}`).catch(() => undefined);
    for (const order of result?.orders ?? []) this.orders.set(order.id, order);
    this.onChange();
  }

  /** Requests the current stop prices of trailing stops. They move without an update on the stream. */
  async loadTrailingStops() {
    if (!this.open.some(isTrailing)) return;
    const result = await request<{ orders: Order[] }>('GET', '/v1/participant/order?status=open&limit=1000').catch(() => undefined);
    for (const { id, stopPrice } of result?.orders.filter(isTrailing) ?? []) {
      const known = this.orders.get(id);
      if (known && isOpen(known) && known.stopPrice !== stopPrice) this.orders.set(id, { ...known, stopPrice });
    }
    this.onChange();
  }

  /** Requests the holdings. Changes that come meanwhile cause one further request. */
  async load() {
    this.isOutdated = true;
    if (this.isLoading) return;
    this.isLoading = true;
    while (this.isOutdated && this.isSignedIn) {
      this.isOutdated = false;
      try {
        const { token } = this;
        const { accounts, feeTier } = await request<{ accounts: Holdings[]; feeTier: number }>('GET', '/v1/account');
        if (token !== this.token) continue;
        [this.accounts, this.feeTier] = [accounts, feeTier];
        this.onChange();
      } catch (error) {
        if (hasStatus(error, 401)) this.enter(undefined);
      }
    }
    this.isLoading = false;
  }
}
