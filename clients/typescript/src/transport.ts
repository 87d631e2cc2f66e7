// Sends a request until it has an outcome, and remembers whether an attempt may have been executed.

import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { type LockstepError, OutcomeUnknown, Rejected, Unavailable } from './errors.js';
import type { Problem } from './types.js';

/** These take no id, so a repetition would act again. */
const NOT_REPEATABLE = ['createKey', 'cancelParticipantOrders', 'cancelParticipantOrder'];
/** The hold's id is enough for these, and a new one would turn a program's own repetition into a conflict. */
const WITHOUT_KEY = ['postHold', 'voidHold'];
const BATCHES = ['batchOrders', 'bulkTransfers'];
/** The field that makes each kind of request in a batch repeatable, where it is optional. */
const ID_FIELDS: Record<string, string | undefined> = {
  place: 'clientOrderId',
  change: 'idempotencyKey',
  cancel: 'idempotencyKey',
  status: 'transaction_id',
  limits: 'transaction_id',
  metadata: 'transaction_id',
};
/** After these errors, nothing was sent. */
const NOT_CONNECTED = ['ECONNREFUSED', 'ENOTFOUND', 'EAI_AGAIN', 'UND_ERR_CONNECT_TIMEOUT'];

export interface ClientOptions {
  /** Milliseconds for which a request is repeated: 30,000. */
  patience?: number;
  /** Milliseconds that each attempt may take: 10,000. */
  timeout?: number;
}

interface Call {
  name: string;
  method: string;
  path: string;
  query?: Record<string, unknown>;
  body?: object | null;
  takesKey?: boolean;
  key?: string;
}

type BatchRequest = Record<string, Record<string, unknown> | null | undefined>;
type BatchResults = { results: { status: number; error?: Problem | null }[] };

const unknown = (detail: string): Problem => ({ status: 504, code: 'outcomeUnknown', detail });

/** Milliseconds, spread so that clients do not return all at once. */
export const backoff = (failures: number) => Math.min(10 * 2 ** failures, 1_000) * (0.5 + Math.random() / 2);

/** What is known of one request. */
class Attempts {
  inDoubt = false;

  constructor(private readonly request: { isWrite: boolean; isLedger: boolean; isRepeatable: boolean }) {}

  /** Takes the problem of an attempt, and says whether another one is of no use. */
  isOver({ status, code }: Problem): boolean {
    const isTurnedAway = [408, 429, 503].includes(status);
    const isOpen = !isTurnedAway && (status >= 500 || code === 'requestInProgress');
    this.inDoubt ||= isOpen && this.request.isWrite;
    // The ledger remembers a rejection under its id. That of an order leaves the key free, so an earlier attempt can still succeed.
    if (this.request.isLedger && !isOpen && [409, 422].includes(status)) this.inDoubt = false;
    return !(isTurnedAway || (isOpen && this.request.isRepeatable));
  }

  error(problem: Problem, id?: string): LockstepError {
    if (this.inDoubt) return new OutcomeUnknown(id, problem.detail);
    return [408, 429].includes(problem.status) || problem.status >= 500 ? new Unavailable(problem.detail) : new Rejected(problem);
  }
}

export class Transport {
  readonly addresses: string[];
  readonly patience: number;
  readonly timeout: number;
  /** @internal The web node in use. */
  node = 0;
  readonly #token?: string;

  constructor(addresses: string | string[], token?: string, options: ClientOptions = {}) {
    this.addresses = [addresses].flat().map((address) => address.trim().replace(/\/+$/, ''));
    if (this.addresses.length === 0 || !this.addresses.every((address) => /^https?:\/\//.test(address))) {
      throw new TypeError(`${JSON.stringify(addresses)} are no addresses of web nodes: write them as in http://127.0.0.1:8080`);
    }
    this.#token = token?.trim();
    this.patience = options.patience ?? 30_000;
    this.timeout = options.timeout ?? 10_000;
  }

  /** @internal It is no field, so that a logged client does not show it. */
  get token() {
    return this.#token;
  }

  /** @internal */
  async call<T>({ name, method, path, query = {}, body, takesKey, key }: Call): Promise<T> {
    const isLedger = path.startsWith('/v1/wallet/');
    // The caller may change its object between two attempts.
    const fields = JSON.parse(JSON.stringify(body ?? {}));
    if (BATCHES.includes(name)) return (await this.batch(path, fields.requests, isLedger)) as T;
    let id: string | undefined = key || fields.clientOrderId || fields.transaction_id || fields.id;
    if (takesKey && !id && !WITHOUT_KEY.includes(name)) id = key = randomUUID();
    const given = Object.entries(query).flatMap(([field, value]) => (value == null ? [] : [[field, String(value)]]));
    if (given.length > 0) path += `?${new URLSearchParams(given)}`;
    const attempts = new Attempts({ isWrite: method !== 'GET', isLedger, isRepeatable: !NOT_REPEATABLE.includes(name) });
    const retry = new Retry(this);
    for (;;) {
      const { result, problem } = await retry.send<T>(method, path, body && fields, key);
      if (!problem) return result;
      if (attempts.isOver(problem) || !(await retry.wait(problem))) throw attempts.error(problem, id);
    }
  }

  /** Repeats only the requests without an outcome. One that stays in doubt has the status 504. */
  private async batch(path: string, requests: BatchRequest[], isLedger: boolean): Promise<BatchResults> {
    for (const [kind, fields] of requests.flatMap((request) => Object.entries(request))) {
      const id = ID_FIELDS[kind];
      if (id && fields) fields[id] ||= randomUUID();
    }
    const attempts = requests.map((request) => new Attempts({ isWrite: true, isLedger, isRepeatable: !request.cancelAll }));
    const results: BatchResults['results'] = [];
    const retry = new Retry(this);
    let waiting = [...requests.keys()];
    let isAnswered = waiting.length === 0;
    while (waiting.length > 0) {
      const { result, problem } = await retry.send<BatchResults>('POST', path, { requests: waiting.map((at) => requests[at]) });
      isAnswered ||= !problem;
      waiting.forEach((at, nth) => (results[at] = problem ? { status: problem.status, error: problem } : result.results[nth]));
      waiting = waiting.filter((at) => results[at].error && !attempts[at].isOver(results[at].error));
      if (waiting.length > 0 && !(await retry.wait(results[waiting[0]].error!))) break;
    }
    if (!isAnswered && !attempts.some((each) => each.inDoubt)) throw attempts[0].error(results[0].error!);
    for (const [at, { error }] of results.entries()) {
      if (error && attempts[at].inDoubt) {
        results[at] = { status: 504, error: unknown(`${JSON.stringify(requests[at])} may have been executed: ${error.detail}`) };
      }
    }
    return { results };
  }
}

type Answer<T> = { result: T; problem?: undefined } | { result?: undefined; problem: Problem };

/** The attempts of one call, at one web node after the other. */
class Retry {
  private node: number;
  private readonly deadline: number;
  private failures = 0;
  private retryAfter = 0;

  constructor(private readonly transport: Transport) {
    this.node = transport.node;
    this.deadline = performance.now() + transport.patience;
  }

  async send<T>(method: string, path: string, body?: object | null, key?: string): Promise<Answer<T>> {
    const { addresses, token, timeout } = this.transport;
    const address = addresses[this.node];
    const headers = new Headers({ 'Content-Type': 'application/json' });
    if (token) headers.set('Authorization', `Bearer ${token}`);
    if (key) headers.set('Idempotency-Key', key);
    this.retryAfter = 0;
    let response;
    try {
      const signal = AbortSignal.timeout(timeout);
      response = await fetch(address + path, { method, headers, body: body && JSON.stringify(body), redirect: 'manual', signal });
    } catch (error) {
      const cause = ((error as Error).cause ?? error) as NodeJS.ErrnoException;
      const detail = `${address}: ${cause.message || cause.code}`;
      return { problem: NOT_CONNECTED.includes(cause.code ?? '') ? { status: 503, code: 'exchangeUnreachable', detail } : unknown(detail) };
    }
    this.retryAfter = Number(response.headers.get('Retry-After')) * 1_000 || 0;
    const answer = await response.json().catch(() => undefined);
    if (answer && response.ok) return { result: answer };
    if (answer?.status && answer.code && answer.detail) return { problem: answer };
    // A proxy may have passed the request on, whatever its own status says.
    return { problem: unknown(`${address} has answered ${response.status}, and not as a web node does`) };
  }

  /** Waits for the next attempt, if there is time for one. */
  async wait(problem: Problem): Promise<boolean> {
    this.failures += 1;
    const count = this.transport.addresses.length;
    const isLimited = problem.code === 'tooManyRequests';
    if (!isLimited) this.transport.node = this.node = (this.node + 1) % count;
    const pause = Math.max(backoff(this.failures), isLimited || this.failures % count === 0 ? this.retryAfter : 0);
    if (performance.now() + pause >= this.deadline) return false;
    await sleep(pause);
    return true;
  }
}
