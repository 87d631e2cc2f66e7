// Keeps the id of a form's request until its outcome is known, so that sending it again, even after a reload, executes it once.

import { causeText, client, errorText, hasStatus, newId, OutcomeUnknown, Unavailable, userTag } from './api';

/** A request whose outcome is not known yet. It is stored, so it must hold no secret. */
export interface Attempt<Body = unknown> {
  id: string;
  body: Body;
  /** The trading day of the first attempt. An order's id expires with that day. */
  firstAttemptDay?: string;
  /** What the server has prepared for this request, such as an operator's instruction. */
  prepared?: unknown;
}

/** Sends a request under the attempt's id. It calls `keep` with what a repetition will need. */
export type Sender<Body, Result> = (attempt: Attempt<Body>, keep: (prepared: unknown) => void) => Promise<Result>;

export const EARLIER = 'This is the outcome of your earlier request.';

const stillUnknown = (cause: string) => new Error(`The outcome is unknown. Send it again unchanged: it will not be executed twice. ${cause}`);

/** The ids of the requests that are in flight. A form can be closed and opened again meanwhile. */
const inFlight = new Set<string>();

/** The requests of one form, of which at most one is unresolved. */
export class Submission<Body = unknown> {
  private readonly slot?: string;
  private inMemory?: Attempt<Body>;

  /**
   * Without a `name`, the id does not survive a reload. `finalStatuses` are those of the rejections that also prove that no earlier
   * attempt was executed.
   */
  constructor(
    name: string | undefined,
    private readonly finalStatuses: number[] = [],
  ) {
    // The next user of this tab must not repeat the request under her own key.
    this.slot = name && `lockstep-unresolved ${userTag()} ${name}`;
  }

  get unresolved(): Attempt<Body> | undefined {
    const stored = this.slot && sessionStorage.getItem(this.slot);
    return stored ? (JSON.parse(stored) as Attempt<Body>) : this.inMemory;
  }

  private keep(attempt: Attempt<Body>) {
    if (this.slot) sessionStorage.setItem(this.slot, JSON.stringify(attempt));
    else this.inMemory = attempt;
  }

  /** Gives the next request a new id. */
  resolve() {
    if (this.slot) sessionStorage.removeItem(this.slot);
    this.inMemory = undefined;
  }

  /** Repeats the unresolved request if there is one, and otherwise sends `body` under a new id. */
  async send<Result>(body: Body, send: Sender<Body, Result>): Promise<Result> {
    const earlier = this.unresolved;
    let attempt = earlier ?? { id: newId(), body };
    if (inFlight.has(attempt.id)) throw new Error('The earlier request is still under way: wait for its answer.');
    inFlight.add(attempt.id);
    // The user may reload the page while the request is in flight.
    if (!earlier) this.keep({ ...attempt, firstAttemptDay: client().latest?.day });
    try {
      const result = await send(attempt, (prepared) => this.keep((attempt = { ...attempt, prepared })));
      this.resolve();
      return result;
    } catch (error) {
      const isUnknown = error instanceof OutcomeUnknown;
      if (isUnknown && !error.hasDayEnded) {
        this.keep({ ...attempt, firstAttemptDay: error.firstAttemptDay });
        throw stillUnknown(causeText(error.detail));
      }
      if (!isUnknown && earlier && !hasStatus(error, ...this.finalStatuses)) throw stillUnknown(errorText(error));
      // A browser resends a request by itself when a reused connection breaks, so the client may not have seen every attempt.
      if (error instanceof Unavailable) throw stillUnknown(errorText(error));
      // Either the outcome is known, or the id has expired with its trading day and the user is told to check.
      this.resolve();
      throw error;
    } finally {
      inFlight.delete(attempt.id);
    }
  }
}

/**
 * Sends the request of a form that stays on the page, and returns the text to show. Only an equal request repeats an unresolved one, so
 * that a trader whose order has an unknown outcome can still place others.
 */
export async function sendOnce(kind: 'order' | 'transfer', body: object, send: Sender<object, string>): Promise<string> {
  // Only the ledger remembers a rejection under its id.
  const submission = new Submission<object>(`${kind} ${JSON.stringify(body)}`, kind === 'transfer' ? [409, 422] : []);
  const isRepeated = submission.unresolved !== undefined;
  const text = await submission.send(body, send);
  return isRepeated ? `${text} ${EARLIER}` : text;
}
