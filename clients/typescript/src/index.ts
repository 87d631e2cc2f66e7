// A client for the trading, wallet and WebSocket API of a Lockstep exchange.
// The package is built once, as CommonJS, so that `import` and `require` get the same classes and `instanceof` holds across both.

import { Calls } from './calls.js';
import { type Channel, type ChannelOptions, Subscription } from './stream.js';
import type { CallOptions } from './transport.js';
import type { Batch, BatchResults } from './types.js';

export { AdminClient } from './admin.js';
export type * as admin from './admin-types.js';
export * from './errors.js';
export type { Channel, ChannelOptions, Message, Subscription } from './stream.js';
export type { CallOptions, ClientOptions, Fetch } from './transport.js';
export type * from './types.js';

/** Repeats each request under one id, at the other web nodes too. */
export class Client extends Calls {
  /** Carries out several requests. If one has the status 504, pass the result's `firstAttemptDay` with its retry or lookup. */
  override batchOrders(body: Batch, options?: CallOptions): Promise<BatchResults & { firstAttemptDay?: string }> {
    return super.batchOrders(body, options);
  }

  /** A channel of the WebSocket. It begins with a snapshot, or continues `after` the `seq` of a message. */
  subscribe<C extends Channel>(channel: C, options: ChannelOptions = {}): Subscription<C> {
    return new Subscription(this, channel, options);
  }
}
