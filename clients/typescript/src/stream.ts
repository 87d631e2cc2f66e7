// One channel of the WebSocket, continued at another web node when its connection fails.

import { on } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import WebSocket from 'ws';
import { LockstepError, Rejected, StreamGap, Unavailable } from './errors.js';
import { backoff, type Transport } from './transport.js';
import type { Bar, Book, CallReason, Fill, Order, Phase, PostingView, Problem, Ticker, Trade } from './types.js';

const PING_INTERVAL = 5_000;
const POLL_INTERVAL = 200;
/** With so many unread messages it stops reading, and the web node holds the rest back. */
const MAX_UNREAD = 1_000;

interface Contents {
  book: Book;
  ticker: { symbol: string; ticker: Ticker };
  phases: { phases: { symbol: string; phase: Phase; reason: CallReason | null; earliestEnd: number | null }[] };
  trades: { symbol: string; trades: Trade[] };
  candles: { symbol: string; candles: Bar[] };
  orders: { orders: Order[]; executions: Fill[] };
  postings: { postings: PostingView[] };
}

export type Channel = keyof Contents;

/** The changes from `after` to `seq`. Without `after` it is a snapshot, which replaces the book or the open orders. */
export type Message<C extends Channel> = { channel: C; seq: number; after?: number; more?: boolean } & Contents[C];

export interface ChannelOptions {
  symbol?: string;
  resolution?: string;
  scope?: 'participant';
  include?: 'all';
  after?: number;
}

/** The records of a channel that a snapshot does not have all of. */
type Records = Record<'trades' | 'executions', (Trade | Fill)[]>;

const highest = (records: { id: string }[], start: bigint) => records.reduce((most, { id }) => (BigInt(id) > most ? BigInt(id) : most), start);

/** Messages for `for await`. It connects when it is first read, and misses no posting, execution or trade. */
export class Subscription<C extends Channel> implements AsyncIterable<Message<C>> {
  /** The position of the last message, at which a later subscription can continue. */
  seq?: number;
  private lastId?: bigint;
  private failures = 0;
  private readonly closing = new AbortController();

  constructor(
    private readonly client: Transport,
    private readonly channel: C,
    private readonly options: ChannelOptions,
  ) {
    this.seq = options.after;
  }

  /** Ends the iteration. Leaving the loop closes the connection too. */
  close(): void {
    this.closing.abort();
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Message<C>, void> {
    const { addresses, patience } = this.client;
    let failingSince = performance.now();
    for (let node = this.client.node; !this.closing.signal.aborted; node += 1) {
      try {
        yield* this.receive(addresses[node % addresses.length]);
      } catch (error) {
        if (this.closing.signal.aborted) return;
        if (error instanceof LockstepError) throw error;
        if (this.failures++ === 0) failingSince = performance.now();
        if (performance.now() - failingSince >= patience) throw new Unavailable((error as Error).message);
        await sleep(backoff(this.failures));
      }
    }
  }

  /** The messages of one connection. */
  private async *receive(address: string): AsyncGenerator<Message<C>, void> {
    const socket = new WebSocket(`${address.replace(/^http/, 'ws')}/v1/stream`, { handshakeTimeout: this.client.timeout });
    const token = ['orders', 'postings'].includes(this.channel) ? this.client.token : undefined;
    let isAlive = true;
    let position = this.seq;
    socket.on('open', () => socket.send(JSON.stringify({ ...this.options, subscribe: this.channel, token, after: position })));
    socket.on('pong', () => ([isAlive, this.failures] = [true, 0]));
    socket.on('close', () => socket.emit('error', new Error(`${address} has closed the connection`)));
    // The loop below gets the first error. Later ones would end the process.
    socket.on('error', () => {});
    const pings = setInterval(() => {
      if (socket.readyState !== WebSocket.OPEN) return;
      if (!isAlive) return socket.terminate();
      isAlive = false;
      socket.ping();
    }, PING_INTERVAL);
    try {
      for await (const [data] of on(socket, 'message', { signal: this.closing.signal, highWaterMark: MAX_UNREAD })) {
        const message = JSON.parse(String(data));
        const problem: Problem | undefined = message.error;
        if (problem) throw problem.status === 429 || problem.status >= 500 ? new Error(problem.detail) : new Rejected(problem);
        if (position !== undefined && message.after > position) throw new Error(`${address} has left out the changes after ${position}`);
        if (this.channel === 'trades') await this.complete(message, 'trades');
        if (this.channel === 'orders') await this.complete(message, 'executions');
        [position, this.failures] = [message.seq, 0];
        // A snapshot in several parts cannot be continued in its middle.
        this.seq = message.more ? undefined : position;
        yield message;
      }
    } finally {
      clearInterval(pings);
      socket.terminate();
    }
  }

  /** Gives a later snapshot the records since the last message, and drops the trades that an update repeats. */
  private async complete(message: Records & { after?: number }, name: keyof Records) {
    const [last, isSnapshot] = [this.lastId, message.after === undefined];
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
    const records = [];
    for (let cursor = String(after); after < last; ) {
      const query = { symbol: this.options.symbol, after: cursor, limit: 1_000 };
      const { [name]: page, next }: Records & { next?: string } = await this.client.call({ name, method: 'GET', path, query });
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
      await sleep(POLL_INTERVAL);
    }
    return records;
  }
}
