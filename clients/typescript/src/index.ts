// A client for the trading, wallet and WebSocket API of a Lockstep exchange.

import { Calls } from './calls.js';
import { type Channel, type ChannelOptions, Subscription } from './stream.js';

export * from './errors.js';
export type { Channel, ChannelOptions, Message, Subscription } from './stream.js';
export type { ClientOptions } from './transport.js';
export type * from './types.js';

/** Repeats each request under one id, at the other web nodes too. */
export class Client extends Calls {
  /** A channel of the WebSocket. It begins with a snapshot, or continues `after` the `seq` of a message. */
  subscribe<C extends Channel>(channel: C, options: ChannelOptions = {}): Subscription<C> {
    return new Subscription(this, channel, options);
  }
}
