// The orders, fills and holdings of the token's participant, whichever key has entered them, as the exchange reports them.

import { connect, hasStatus, request, signIn, type Fill, type Holdings, type Order } from './api';
import { isStop, isTrailing } from './conditions';
import type { Key } from './keys';
import type { Message, Stream } from './stream';

interface OrderUpdate extends Message {
  orders: Order[];
  executions: Fill[];
}

const TOKEN = 'lockstep-token';
/** The most closed orders and fills that are kept. */
const KEPT = 100;
const WRONG_TOKEN = 'The exchange does not accept this API token: it is mistyped, has expired or was revoked.';

/** The token may be in the address behind the #, which browsers do not send to servers. It is removed from the address at once. */
function tokenFromAddress(): string | undefined {
  const found = /^#token=(.+)$/.exec(location.hash)?.[1];
  if (found) {
    sessionStorage.setItem(TOKEN, decodeURIComponent(found).trim());
    history.replaceState(null, '', location.pathname + location.search);
  }
  return sessionStorage.getItem(TOKEN) ?? undefined;
}

async function loadScopes(): Promise<string[] | 'all' | undefined> {
  const found = await request<{ keys: Key[]; own: string }>('GET', '/v1/keys').catch(() => undefined);
  return found && (found.keys.find(({ id }) => id === found.own)?.scopes ?? 'all');
}

/** Ids count upwards, and may exceed the precision of numbers. */
const newestFirst = ({ id: one }: { id: string }, { id: other }: { id: string }) => other.length - one.length || (one < other ? 1 : -1);

export const isOpen = ({ remainingQuantity }: Order) => remainingQuantity !== '0';

/** Both sides of a trade have its id, and both are the user's if she has traded with her own order. */
export const fillKey = ({ id, side }: Fill) => `${id} ${side}`;

export class Account {
  isSignedIn = false;
  token?: string;
  accounts: Holdings[] = [];
  feeTier = 0;
  /** Why the page has signed the user out by itself. */
  rejection = '';
  /** Unknown until they are loaded. A key of the configuration is not in the list of keys, and counts as having all. */
  private scopes?: string[] | 'all';
  private readonly orders = new Map<string, Order>();
  private readonly executions = new Map<string, Fill>();
  private unsubscribe = () => {};
  private isLoading = false;
  private isOutdated = false;

  constructor(
    private readonly stream: Stream,
    private readonly onChange: () => void,
    private readonly onOtherUser: () => void,
  ) {}

  /** Signs in with the token of the address or of this tab, if there is one. */
  begin() {
    this.enter(tokenFromAddress());
  }

  /** Signs in with a typed token, or throws if the exchange does not accept it. */
  async signIn(typed: string) {
    const token = typed.trim();
    if (!/^[!-~]+$/.test(token)) throw new Error(WRONG_TOKEN);
    try {
      await connect(token).getAccount();
    } catch (error) {
      if (hasStatus(error, 401)) throw new Error(WRONG_TOKEN);
      throw hasStatus(error, 403) ? new Error('This page needs an API token with the scope read.') : error;
    }
    this.enter(token);
  }

  signOut(rejection = '') {
    this.enter(undefined, rejection);
  }

  private enter(token: string | undefined, rejection = '') {
    if (token) sessionStorage.setItem(TOKEN, token);
    else sessionStorage.removeItem(TOKEN);
    signIn(token);
    this.token = token;
    this.isSignedIn = Boolean(token);
    this.orders.clear();
    this.executions.clear();
    [this.accounts, this.scopes, this.rejection] = [[], undefined, rejection];
    this.onOtherUser();
    this.unsubscribe();
    this.unsubscribe = () => {};
    if (token) {
      this.unsubscribe = this.stream.subscribe<OrderUpdate>({ subscribe: 'orders', token, scope: 'participant' }, (update) => this.update(update));
      void this.load();
    }
    this.onChange();
  }

  /** Whether to offer what needs one of these scopes. The exchange checks each request itself. */
  may(...scopes: string[]): boolean {
    return !Array.isArray(this.scopes) || this.scopes.some((scope) => scopes.includes(scope));
  }

  order(id: string): Order | undefined {
    return this.orders.get(id);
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
    for (const fill of executions) this.executions.set(fillKey(fill), fill);
    for (const { id } of this.closed.slice(KEPT)) this.orders.delete(id);
    for (const fill of this.fills.slice(KEPT)) this.executions.delete(fillKey(fill));
    void this.load();
    this.onChange();
  }

  /** Requests the orders that were closed before, or while there was no connection. */
  private async loadClosed() {
    const { token } = this;
    const result = await request<{ orders: Order[] }>('GET', `/v1/participant/order?status=closed&limit=${KEPT}`).catch(() => undefined);
    if (token !== this.token) return;
    for (const order of result?.orders ?? []) this.orders.set(order.id, order);
    this.onChange();
  }

  /** Requests the current state of stop orders. A trailing stop moves without an update on the stream. */
  async loadStops() {
    if (!this.open.some(isStop)) return;
    const result = await request<{ orders: Order[] }>('GET', '/v1/participant/order?status=open&limit=1000').catch(() => undefined);
    for (const { id, stopPrice, triggered } of result?.orders.filter(isStop) ?? []) {
      const known = this.orders.get(id);
      if (known && isOpen(known)) this.orders.set(id, { ...known, stopPrice: isTrailing(known) ? stopPrice : known.stopPrice, triggered });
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
      const { token } = this;
      try {
        const [{ accounts, feeTier }, scopes] = await Promise.all([request<{ accounts: Holdings[]; feeTier: number }>('GET', '/v1/account'), this.scopes ?? loadScopes()]);
        if (token !== this.token) continue;
        [this.accounts, this.feeTier, this.scopes] = [accounts, feeTier, scopes];
        this.onChange();
      } catch (error) {
        if (token === this.token && hasStatus(error, 401)) this.signOut(WRONG_TOKEN);
      }
    }
    this.isLoading = false;
  }
}
