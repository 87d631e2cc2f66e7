// Why a call has no result. Only after `OutcomeUnknown` may it have had an effect.

import type { Code, Problem } from './types.js';

/** Any of the errors below. */
export class LockstepError extends Error {
  override name = this.constructor.name;
}

/** The exchange has rejected the request. `code` keeps its meaning. */
export class Rejected extends LockstepError {
  readonly code: Code;

  constructor(readonly problem: Problem) {
    super(`${problem.detail} (${problem.code})`);
    this.code = problem.code;
  }
}

/** No web node has accepted the request in time. */
export class Unavailable extends LockstepError {
  constructor(cause: string) {
    super(`not executed: no web node has accepted it in time. The last attempt: ${cause}`);
  }
}

/** The request may have been executed, or may still be. `id` is its idempotency key or transaction id, if it has one. */
export class OutcomeUnknown extends LockstepError {
  constructor(
    readonly id: string | undefined,
    cause: string,
  ) {
    const remedy = id ? `Look up "${id}", or repeat it under that id` : 'Read the state before you repeat it';
    super(`the request may have been executed. ${remedy}. The last attempt: ${cause}`);
  }
}

/** The web node cannot continue a channel at the given position. */
export class StreamGap extends LockstepError {}
