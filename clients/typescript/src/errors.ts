// Why a call has no result. Only after `OutcomeUnknown` may it have had an effect.
// Each class spells out its name, because a bundler renames classes.

import type { Code, Problem } from './types.js';

/** Any of the errors below. */
export class LockstepError extends Error {
  override name = this.constructor.name;
}

/** The exchange has rejected the request. `code` keeps its meaning. */
export class Rejected extends LockstepError {
  override name = 'Rejected';
  readonly code: Code;

  constructor(readonly problem: Problem) {
    super(`${problem.detail} (${problem.code})`);
    this.code = problem.code;
  }
}

/** No web node has accepted the request in time. */
export class Unavailable extends LockstepError {
  override name = 'Unavailable';

  constructor(
    /** Why the last attempt failed. */
    readonly detail: string,
  ) {
    super(`not executed: no web node has accepted it in time. The last attempt: ${detail}`);
  }
}

/** The request may have been executed, or may still be. `id` is its idempotency key or transaction id, if it has one. */
export class OutcomeUnknown extends LockstepError {
  override name = 'OutcomeUnknown';

  constructor(
    readonly id: string | undefined,
    /** Why the last attempt failed. */
    readonly detail: string,
    /** Pass this with a retry or a lookup of an order, since the order's id expires with the trading day. */
    readonly firstAttemptDay?: string,
    /** Whether that trading day has ended. If so, only the lists of orders and executions can tell the outcome. */
    readonly hasDayEnded = false,
  ) {
    const remedy = id && !hasDayEnded ? `Look up "${id}", or repeat it under that id` : 'Read the state before you repeat it';
    super(`the request may have been executed. ${remedy}. The last attempt: ${detail}`);
  }
}

/** The web node cannot continue a channel at the given position. */
export class StreamGap extends LockstepError {
  override name = 'StreamGap';
}
