// Repeats the requests of a batch that have no outcome yet, without moving an order across a `cancelAll`.

import { Attempts, isDayEnded, unknown } from './outcome.js';
import { newId } from './platform.js';
import type { Retry } from './retry.js';
import type { Problem } from './types.js';

/** The field that makes each kind of request repeatable, where it is optional. */
const ID_FIELDS: Record<string, string | undefined> = {
  place: 'clientOrderId',
  change: 'idempotencyKey',
  cancel: 'idempotencyKey',
  cancelAll: 'idempotencyKey',
  status: 'transaction_id',
  limits: 'transaction_id',
  metadata: 'transaction_id',
};

type BatchRequest = Record<string, Record<string, unknown> | null | undefined>;
type Result = { status: number; error?: Problem | null };
type Results = { results: Result[]; firstAttemptDay?: string };

/** One request of a batch, with its latest result. */
class Item {
  result?: Result;
  isWaiting = true;
  private readonly attempts: Attempts;

  constructor(
    readonly request: BatchRequest,
    isLedger: boolean,
  ) {
    this.attempts = new Attempts({ isWrite: true, isLedger, isRepeatable: true });
  }

  get error() {
    return this.result?.error;
  }

  get inDoubt() {
    return Boolean(this.error) && this.attempts.inDoubt;
  }

  record(result: Result, hasUnseenAttempts: boolean) {
    this.result = result;
    this.isWaiting = result.error ? !this.attempts.isOver(result.error) : false;
    this.attempts.inDoubt ||= hasUnseenAttempts && isDayEnded(result.error);
  }

  outcome(): Result {
    if (!this.inDoubt) return this.result!;
    return { status: 504, error: unknown(`${JSON.stringify(this.request)} may have been executed: ${this.error!.detail}`) };
  }
}

function addIds(request: BatchRequest): BatchRequest {
  for (const [kind, fields] of Object.entries(request)) {
    const id = ID_FIELDS[kind];
    if (id && fields) fields[id] ||= newId();
  }
  return request;
}

/** Gives up the requests whose repetition would take effect on the wrong side of a `cancelAll`. */
function keepOrder(items: Item[]) {
  for (const [at, cancel] of items.entries()) {
    if (!cancel.request.cancelAll) continue;
    const [earlier, later] = [items.slice(0, at), items.slice(at + 1)];
    // A cancel that new orders have overtaken would take them out of the book.
    if (later.some((item) => item.request.place && (!item.error || (item.inDoubt && !cancel.inDoubt)))) cancel.isWaiting = false;
    if (cancel.isWaiting) continue;
    // After a failed cancel, later orders would rest beside the old ones. After a successful one, earlier orders would escape it.
    for (const item of cancel.error ? later : earlier.filter(({ request }) => request.place)) item.isWaiting = false;
  }
}

/** Selects the requests of the next attempt and waits for it. Returns none if the call is over. */
async function nextAttempt(retry: Retry, items: Item[]): Promise<Item[]> {
  // A batch has one day for all of its requests, so a single one in doubt forbids a change.
  const late = items.some((item) => item.inDoubt) ? [] : items.filter((item) => isDayEnded(item.error));
  for (const item of late) item.isWaiting = true;
  keepOrder(items);
  const waiting = items.filter((item) => item.isWaiting);
  const problem = waiting[0]?.error;
  return problem && (await (late.length > 0 ? retry.changeDay(problem) : retry.wait(problem))) ? waiting : [];
}

/** A request that stays in doubt has the status 504. */
export async function sendBatch(retry: Retry, path: string, requests: BatchRequest[], isLedger: boolean): Promise<Results> {
  const items = requests.map((request) => new Item(addIds(request), isLedger));
  const { hasUnseenAttempts } = retry;
  let isAnswered = items.length === 0;
  for (let waiting = items; waiting.length > 0; waiting = await nextAttempt(retry, items)) {
    const { result, problem } = await retry.send<Results>({ method: 'POST', path, body: { requests: waiting.map((item) => item.request) } });
    isAnswered ||= !problem;
    waiting.forEach((item, at) => item.record(problem ? { status: problem.status, error: problem } : result.results[at]!, hasUnseenAttempts));
  }
  const inDoubt = items.some((item) => item.inDoubt);
  if (!isAnswered && !inDoubt) throw retry.error(items[0]!.error!);
  return { results: items.map((item) => item.outcome()), ...(inDoubt && retry.day ? { firstAttemptDay: retry.day } : {}) };
}
