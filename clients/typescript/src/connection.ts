// One WebSocket, read message by message, in Node.js or in a browser.

import NodeSocket from 'ws';
import type { Transport } from './transport.js';

const PING_INTERVAL = 5_000;
/** The number of unread messages at which the connection stops receiving. */
const MAX_UNREAD = 1_000;
/** In a bundle for browsers, the package `ws` is a placeholder without methods. */
const IS_NODE = typeof NodeSocket.prototype?.ping === 'function';

/** A connection does not keep Node.js running, so that a subscription which nobody reads lets the program exit. */
export class Connection<M> {
  private readonly socket: WebSocket;
  /** The same socket in Node.js, where it can also ping and pause. */
  private readonly nodeSocket?: NodeSocket;
  private readonly unread: M[] = [];
  private failure?: Error;
  private isAlive = false;
  private timer?: ReturnType<typeof setTimeout>;
  private wake = () => {};

  constructor(
    client: Transport,
    private readonly address: string,
    subscription: object,
    private readonly onHeartbeat: () => void,
  ) {
    const url = `${address.replace(/^http/, 'ws')}/v1/stream`;
    // A redirect could lead the token to an address without TLS.
    if (IS_NODE) this.nodeSocket = new NodeSocket(url, { ...client.clientOptions.webSocket, followRedirects: false });
    this.nodeSocket?.on('upgrade', (response) => response.socket.unref()).on('pong', () => this.beat());
    this.socket = (this.nodeSocket as WebSocket | undefined) ?? new WebSocket(url);
    this.socket.onopen = () => this.open(subscription);
    this.socket.onmessage = ({ data }) => this.receive(String(data));
    this.socket.onerror = (event) => this.close((event as ErrorEvent).message || 'the connection has failed');
    this.socket.onclose = () => this.close();
    this.checkIn(client.timeout);
  }

  /** Returns the next message. After a failure it returns the unread ones, and then throws. */
  async read(): Promise<M> {
    while (this.unread.length === 0) {
      if (this.failure) throw this.failure;
      this.nodeSocket?.resume();
      await new Promise<void>((resolve) => (this.wake = resolve));
    }
    return this.unread.shift()!;
  }

  close(reason = 'the connection was closed') {
    if (this.failure) return;
    this.failure = new Error(`${this.address}: ${reason}`);
    clearTimeout(this.timer);
    if (this.nodeSocket) this.nodeSocket.terminate();
    else this.socket.close();
    this.wake();
  }

  private open(subscription: object) {
    this.socket.send(JSON.stringify(subscription));
    // Browsers cannot ping, so a channel that sends twice a second serves as the heartbeat.
    if (!IS_NODE) this.socket.send(JSON.stringify({ subscribe: 'cluster' }));
    this.isAlive = true;
    this.checkIn(PING_INTERVAL);
  }

  private receive(text: string) {
    if (this.failure) return;
    this.isAlive = true;
    try {
      const message = JSON.parse(text);
      if (message.channel === 'cluster') return this.beat();
      this.unread.push(message);
    } catch {
      return this.close('a message is not a JSON object');
    }
    this.wake();
    if (this.unread.length < MAX_UNREAD) return;
    // Browsers cannot pause a socket. The subscription resumes on a new one when the reader has caught up.
    if (this.nodeSocket) this.nodeSocket.pause();
    else this.close('the reader is too slow');
  }

  private beat() {
    this.isAlive = true;
    // A heartbeat that follows an unread error must not make the subscription look healthy.
    if (this.unread.length === 0) this.onHeartbeat();
  }

  private checkIn(milliseconds: number) {
    clearTimeout(this.timer);
    this.timer = setTimeout(() => {
      if (!this.isAlive) return this.close('the web node does not respond');
      this.isAlive = false;
      this.nodeSocket?.ping();
      this.checkIn(PING_INTERVAL);
    }, milliseconds);
    this.timer.unref?.();
  }
}
