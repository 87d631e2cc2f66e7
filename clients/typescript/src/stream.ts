// One channel of the WebSocket, continued at another web node when its connection fails.

import { Connection } from './connection.js';
import { LockstepError, Rejected, StreamGap, Unavailable } from './errors.js';
import { backoff, onAbort, sleep } from './platform.js';
import type { Transport } from './transport.js';
import type { AccountChange, Bar, Book, CallReason, ContractPosition, ContractState, Fill, Order, Phase, PostingView, Problem, Ticker, Trade } from './types.js';

const POLL_INTERVAL = 200;

interface Contents {
  book: Book;
  ticker: { symbol: string; ticker: Ticker };
  phases: { phases: { symbol: string; phase: Phase; reason: CallReason | null; earliestEnd: number | null; contractState?: ContractState }[] };
  trades: { symbol: string; trades: Trade[] };
  candles: { symbol: string; candles: Bar[] };
  orders: { orders: Order[]; executions: Fill[] };
  postings: { postings: PostingView[] };
  accounts: { changes: AccountChange[] };
  positions: { positions: ContractPosition[] };
}

export type Channel = keyof Contents;

/** The changes from `after` to `seq`. Without `after` it is a snapshot, which replaces the book, the open orders or the positions. */
export type Message<C extends Channel> = { channel: C; seq: number; after?: number; history?: string | null; more?: boolean } & Contents[C];

export interface ChannelOptions {
  symbol?: string;
  resolution?: string;
  scope?: 'participant';
  include?: 'all' | 'transfers';
  after?: number;
  /** The `history` of the message that `after` is from. */
  history?: string;
  /** Ends the subscription, as `close()` does. */
  signal?: AbortSignal;
}

/** The records of a channel that a snapshot does not have all of. */
type Records = Record<'trades' | 'executions', (Trade | Fill)[]>;

const highest = (records: { id: string }[], start: bigint) => records.reduce((most, { id }) => (BigInt(id) > most ? BigInt(id) : most), start);

/** Keeps Node.js running while the program waits for a message, which the connection itself does not. */
function keepRunning<T>(promise: Promise<T>): Promise<T> {
  const timer = setInterval(() => {}, 60_000);
  return promise.finally(() => clearInterval(timer));
}

/** Messages for `for await`. It connects at once, and misses no posting, execution or trade. */
export class Subscription<C extends Channel> implements AsyncIterable<Message<C>> {
  /** The position of the last message, at which a later subscription can continue. */
  seq?: number;
  /** The history that `seq` belongs to. With it, a position that a restore has lost is rejected. */
  history?: string;
  private lastId?: bigint;
  private failures = 0;
  private readonly closing = new AbortController();
  private readonly first: Promise<IteratorResult<Message<C>, void>>;
  /** The source of `first`, until a loop takes it over. A later loop connects again, and continues at `seq`. */
  private unclaimed?: AsyncGenerator<Message<C>, void>;

  constructor(
    private readonly client: Transport,
    private readonly channel: C,
    private readonly options: ChannelOptions,
  ) {
    [this.seq, this.history] = [options.after, options.history];
    const messages = (this.unclaimed = this.follow());
    // Connecting in a microtask lets the caller assign `seq` first.
    this.first = Promise.resolve().then(() => messages.next());
    // The reader gets this error. Without a handler until then, Node.js would end the process.
    this.first.catch(() => {});
  }

  /** Resolves once the subscription has a position, so that it delivers everything that happens afterwards. */
  async ready(): Promise<this> {
    if (this.seq === undefined) await keepRunning(this.first);
    return this;
  }

  /** Ends the iteration. Leaving the loop closes the connection too. */
  close(): void {
    this.closing.abort();
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Message<C>, void> {
    const messages = this.unclaimed ?? this.follow();
    const first = this.unclaimed ? this.first : messages.next();
    this.unclaimed = undefined;
    try {
      for (let next = await keepRunning(first); !next.done && !this.closing.signal.aborted; next = await keepRunning(messages.next())) {
        // A snapshot in several parts cannot be continued in its middle.
        this.seq = next.value.more ? undefined : next.value.seq;
        this.history = next.value.history ?? undefined;
        yield next.value;
      }
    } finally {
      await messages.return();
    }
  }

  /** The messages of one connection after the other. */
  private async *follow(): AsyncGenerator<Message<C>, void> {
    const { addresses, patience } = this.client;
    let failingSince = performance.now();
    for (let node = this.client.node; !this.closing.signal.aborted; node += 1) {
      const unlisten = onAbort(this.options.signal, () => this.close());
      try {
        yield* this.receive(addresses[node % addresses.length]);
      } catch (error) {
        if (this.closing.signal.aborted) return;
        if (error instanceof LockstepError) throw error;
        if (this.failures++ === 0) failingSince = performance.now();
        if (performance.now() - failingSince >= patience) throw new Unavailable((error as Error).message);
        await sleep(backoff(this.failures), this.closing.signal);
      } finally {
        unlisten();
      }
    }
  }

  /** The messages of one connection. */
  private async *receive(address: string): AsyncGenerator<Message<C>, void> {
    const token = ['orders', 'postings', 'accounts', 'positions'].includes(this.channel) ? this.client.token : undefined;
    let position = this.seq;
    const request = { ...this.options, signal: undefined, subscribe: this.channel, token, after: position, history: this.history };
    const connection = new Connection<Message<C> & Records & { error?: Problem }>(this.client, address, request, () => (this.failures = 0));
    const unlisten = onAbort(this.closing.signal, () => connection.close());
    try {
      for (;;) {
        const message = await connection.read();
        const { error: problem, after = 0 } = message;
        if (problem) throw problem.status === 429 || problem.status >= 500 ? new Error(problem.detail) : new Rejected(problem);
        if (position !== undefined && after > position) throw new Error(`${address} has left out the changes after ${position}`);
        if (this.channel === 'trades') await this.complete(message, 'trades');
        if (this.channel === 'orders') await this.complete(message, 'executions');
        [position, this.failures] = [message.seq, 0];
        yield message;
      }
    } finally {
      unlisten();
      connection.close();
    }
  }

  /** Gives a later snapshot the records since the last message, and drops the trades that an update repeats. */
  private async complete(message: Records & { after?: number; history?: string | null }, name: keyof Records) {
    const [last, isSnapshot] = [this.lastId, message.after === undefined];
    // In market data, `history` changes only with a restore, after which the ids of trades are used again.
    if (name === 'trades' && last !== undefined && message.history && message.history !== this.history) {
      throw new StreamGap('the exchange was restored, and may have lost trades that you have received: subscribe again');
    }
    if (isSnapshot && last !== undefined) {
      message[name] = await this.fetch(name, last, highest(message[name], last));
    } else if (isSnapshot && this.seq !== undefined) {
      throw new StreamGap(`the web node cannot continue after ${this.seq}: subscribe without \`after\`, and list the missing ${name}`);
    } else if (name === 'trades' && last !== undefined) {
      message[name] = message[name].filter(({ id, state }) => BigInt(id) > last || state === 'busted' || state === 'corrected');
    }
    if (isSnapshot || message[name].length > 0) this.lastId = highest(message[name], last ?? 0n);
  }

  private async fetch(name: keyof Records, after: bigint, last: bigint) {
    const path = `/v1/${name === 'trades' ? 'marketdata/trades' : this.options.scope ? 'participant/execution' : 'execution'}`;
    const deadline = performance.now() + this.client.patience;
    const { signal } = this.closing;
    const records = [];
    for (let cursor = String(after); after < last; ) {
      const query = { symbol: this.options.symbol, after: cursor, limit: 1_000 };
      const { [name]: page, next }: Records & { next?: string } = await this.client.call({ name, method: 'GET', path, query }, { signal });
      records.push(...page.filter(({ id }) => BigInt(id) <= last));
      // Both sides of a trade have its id, and a page may end between them.
      if (next && page.length > 0 && highest(page, after) <= last) {
        cursor = next;
        continue;
      }
      after = highest(page, highest(records, after));
      cursor = String(after);
      if (after >= last) break;
      if (performance.now() >= deadline) throw new StreamGap(`no web node has the ${name} after ${after}`);
      // This web node is behind the one that has sent the snapshot.
      await sleep(POLL_INTERVAL, signal);
    }
    return records;
  }
}
