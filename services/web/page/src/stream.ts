// One WebSocket for all channels. It reconnects by itself and continues each channel, so a failover needs no reload.

export interface Message {
  channel: string;
  symbol?: string;
  resolution?: string;
  after?: number;
  seq: number;
}

export interface Subscription {
  subscribe: string;
  symbol?: string;
  resolution?: string;
  token?: string;
  scope?: 'participant';
}

interface Channel {
  subscription: Subscription;
  handlers: ((message: never) => void)[];
  lastSeq?: number;
}

/**
 * Whether the page shows the present state of the exchange (`live`), its web node is catching up (`behind`), the connection is open but
 * silent (`old`), or there is none (`down`).
 */
export type Connection = 'live' | 'behind' | 'old' | 'down';

interface Failure {
  error: { status: number; detail: string };
}

const FIRST_RETRY_DELAY = 200;
const MAX_RETRY_DELAY = 3_000;
/** The cluster's state arrives twice a second, so a connection that is silent for this long has old data. */
const OLD_AFTER = 2_000;
/** A connection that is silent for this long is given up. */
const DEAD_AFTER = 8_000;
const CHECK_INTERVAL = 250;

const keyOf = (channel: string, symbol?: string, resolution?: string) => [channel, symbol ?? '', resolution ?? ''].join('|');
/** The other channels are about the nodes, and work in any state of the web node. */
const isOfExchange = (channel: string) => channel !== 'cluster' && channel !== 'happenings';

export class Stream {
  private socket?: WebSocket;
  private retryDelay = FIRST_RETRY_DELAY;
  private receivedAt = Date.now();
  /** Whether something has arrived on this connection. */
  private isHeard = false;
  private isBehind = false;
  private readonly channels = new Map<string, Channel>();

  /** `onChange` also receives the age of the data in seconds. It is called regularly. */
  constructor(private readonly onChange: (connection: Connection, age: number) => void) {
    this.connect();
    setInterval(() => this.check(), CHECK_INTERVAL);
  }

  /** Subscribes to a channel. The result is the function that ends the subscription. */
  subscribe<M extends Message>(subscription: Subscription, handle: (message: M) => void): () => void {
    const key = keyOf(subscription.subscribe, subscription.symbol, subscription.resolution);
    const channel: Channel = this.channels.get(key) ?? { subscription, handlers: [] };
    this.channels.set(key, channel);
    channel.subscription = subscription;
    channel.handlers.push(handle as (message: never) => void);
    // The new handler needs a snapshot.
    channel.lastSeq = undefined;
    this.send(subscription);
    return () => {
      channel.handlers = channel.handlers.filter((other) => other !== handle);
      if (channel.handlers.length > 0 || this.channels.get(key) !== channel) return;
      this.channels.delete(key);
      const { subscribe, ...rest } = subscription;
      this.send({ unsubscribe: subscribe, ...rest });
    };
  }

  private send(message: object) {
    if (this.socket?.readyState === WebSocket.OPEN) this.socket.send(JSON.stringify(message));
  }

  private connect() {
    const socket = new WebSocket(`${location.origin.replace(/^http/, 'ws')}/v1/stream`);
    const openedAt = Date.now();
    this.socket = socket;
    this.isHeard = false;
    this.isBehind = false;
    socket.onopen = () => {
      this.retryDelay = FIRST_RETRY_DELAY;
      // The channels of the exchange come first: if this web node is behind, it says so before the cluster's state arrives.
      const channels = [...this.channels.values()].sort(
        (one, other) => Number(isOfExchange(other.subscription.subscribe)) - Number(isOfExchange(one.subscription.subscribe)),
      );
      for (const { subscription, lastSeq } of channels) this.send({ ...subscription, after: lastSeq });
    };
    socket.onmessage = ({ data }) => {
      if (socket !== this.socket) return;
      this.receivedAt = Date.now();
      this.isHeard = true;
      this.receive(JSON.parse(data as string) as Message | Failure);
      this.check();
    };
    socket.onclose = () => this.reconnect(socket);
    setTimeout(() => {
      if (!this.isHeard && this.socket === socket && Date.now() - openedAt >= DEAD_AFTER) this.reconnect(socket);
    }, DEAD_AFTER);
  }

  /** Replaces a connection that has ended or is silent. Closing a silent one could take minutes, so nobody waits for that. */
  private reconnect(socket: WebSocket) {
    if (socket !== this.socket) return;
    this.socket = undefined;
    socket.close();
    this.check();
    setTimeout(() => this.connect(), this.retryDelay * (0.5 + Math.random()));
    this.retryDelay = Math.min(this.retryDelay * 2, MAX_RETRY_DELAY);
  }

  private check() {
    const age = Date.now() - this.receivedAt;
    const { socket } = this;
    if (socket && this.isHeard && age > DEAD_AFTER) return this.reconnect(socket);
    let connection: Connection = 'live';
    if (!socket || !this.isHeard) connection = 'down';
    else if (age > OLD_AFTER) connection = 'old';
    else if (this.isBehind) connection = 'behind';
    this.onChange(connection, Math.floor(age / 1_000));
  }

  private receive(message: Message | Failure) {
    if ('error' in message) {
      if (message.error.status === 503) this.handleBehind();
      else console.warn(message.error.detail);
      return;
    }
    if (isOfExchange(message.channel)) this.isBehind = false;
    const channel = this.channels.get(keyOf(message.channel, message.symbol, message.resolution));
    if (!channel) return;
    if (message.after !== undefined) {
      // Updates mean nothing before the snapshot that was requested.
      if (channel.lastSeq === undefined) return;
      if (message.after > channel.lastSeq) {
        // An update is missing: request a snapshot.
        channel.lastSeq = undefined;
        return this.send(channel.subscription);
      }
    }
    channel.lastSeq = message.seq;
    for (const handle of channel.handlers) handle(message as never);
  }

  /** The web node lacks the present state. Each channel is requested anew, so that its snapshot shows when the node has caught up. */
  private handleBehind() {
    if (this.isBehind) return;
    this.isBehind = true;
    for (const channel of this.channels.values()) {
      if (!isOfExchange(channel.subscription.subscribe) || channel.lastSeq === undefined) continue;
      channel.lastSeq = undefined;
      this.send(channel.subscription);
    }
  }
}
