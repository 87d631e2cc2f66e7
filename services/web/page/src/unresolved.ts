// Keeps the idempotency key of a request until its outcome is known, so that sending it again, even after a reload, executes it once.

import { causeText, client, errorText, hasStatus, newId, OutcomeUnknown, Unavailable } from './api';

interface Identity {
  idempotencyKey: string;
  firstAttemptDay?: string;
}

type Kind = 'order' | 'transfer' | 'deposits' | 'withdrawals';

/** Whether the error of a later submission also settles the earlier one. Only the ledger remembers a rejection under its key. */
const settlesEarlier = (kind: Kind, error: unknown) => kind === 'transfer' && hasStatus(error, 409, 422);

const stillUnknown = (cause: string) => new Error(`The outcome is unknown. Send it again unchanged: it will not be executed twice. ${cause}`);

/** Calls `send` with the identity of an equal request whose outcome is unknown, or else with `newKey`. Returns the text to show. */
export async function sendOnce(kind: Kind, body: object, send: (identity: Identity) => Promise<string>, newKey = newId()): Promise<string> {
  const slot = `lockstep-unresolved ${kind} ${JSON.stringify(body)}`;
  const earlier = JSON.parse(sessionStorage.getItem(slot) ?? 'null') as Identity | null;
  const identity = earlier ?? { idempotencyKey: newKey };
  const keep = (firstAttemptDay?: string) => sessionStorage.setItem(slot, JSON.stringify({ ...identity, firstAttemptDay }));
  // The user may reload the page while the request is in flight.
  if (!earlier) keep(client().latest?.day);
  try {
    const text = await send(identity);
    sessionStorage.removeItem(slot);
    return earlier ? `${text} This is the outcome of your earlier request.` : text;
  } catch (error) {
    const isUnknown = error instanceof OutcomeUnknown;
    if (isUnknown && !error.hasDayEnded) {
      keep(error.firstAttemptDay);
      throw stillUnknown(causeText(error.detail));
    }
    if (!isUnknown && earlier && !settlesEarlier(kind, error)) throw stillUnknown(errorText(error));
    // A browser resends a request by itself when a reused connection breaks, so the client may not have seen every attempt.
    if (error instanceof Unavailable) throw stillUnknown(errorText(error));
    // Either the outcome is known, or the key has expired with its trading day and the user is told to check.
    sessionStorage.removeItem(slot);
    throw error;
  }
}
