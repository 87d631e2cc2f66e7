// Sends the attempts of one call to one web node after the other, under the trading day of the first attempt.

import { Rejected, Unavailable } from './errors.js';
import { isDayEnded, networkProblem, notExecuted, unknown } from './outcome.js';
import { backoff, onAbort, resendsUnseen, sleep } from './platform.js';
import type { CallOptions, Transport } from './transport.js';
import type { Problem } from './types.js';

export interface HttpRequest {
  method: string;
  path: string;
  body?: object | null;
  key?: string;
}

type Answer<T> = { result: T; problem?: undefined } | { result?: undefined; problem: Problem };

export class Retry {
  /** The value of the header `First-Attempt-Day`. */
  day?: string;
  /** The web node is chosen at the first attempt, since another call may find a working one until then. */
  private node?: number;
  private readonly deadline: number;
  private failures = 0;
  private retryAfter = 0;
  /** The `Trading-Day` of this call's latest response. */
  private reportedDay?: string;
  private hasChangedDay = false;

  constructor(
    private readonly transport: Transport,
    readonly options: CallOptions,
  ) {
    this.deadline = performance.now() + (options.patience ?? transport.patience);
  }

  /** Whether the caller or a browser may have made an attempt of its own. The request must then never move to another trading day. */
  get hasUnseenAttempts(): boolean {
    return Boolean(this.options.firstAttemptDay) || resendsUnseen();
  }

  async send<T>({ method, path, body, key }: HttpRequest): Promise<Answer<T>> {
    const { signal, timeout = this.transport.timeout } = this.options;
    if (signal?.aborted) return { problem: notExecuted('the caller has aborted the call') };
    this.node ??= this.transport.node;
    const address = this.transport.addresses[this.node]!;
    const request = { method, headers: this.headers(key), body: body ? JSON.stringify(body) : undefined };
    const attempt = new AbortController();
    const timer = setTimeout(() => attempt.abort(new Error(`no response within ${timeout} ms`)), timeout);
    const unlisten = onAbort(signal, () => attempt.abort(new Error('the caller has aborted the call')));
    // Browsers reject `fetch` when it is called as a method of another object.
    const send = this.transport.clientOptions.fetch ?? fetch;
    this.retryAfter = 0;
    try {
      const response = await send(address + path, { ...request, redirect: 'manual', signal: attempt.signal });
      const content = (await response.json().catch(() => undefined)) as (T & Problem) | undefined;
      this.readHeaders(response.headers);
      if (response.ok && content) return { result: content };
      if (content?.status && content.code && content.detail) return { problem: content };
      // A proxy may have passed the request on, whatever its own status says.
      return { problem: unknown(`${address} has answered ${response.status}, and not as a web node does`) };
    } catch (error) {
      return { problem: networkProblem(address, error) };
    } finally {
      clearTimeout(timer);
      unlisten();
    }
  }

  /** `Headers` throws for an invalid value here, where that cannot be mistaken for a lost request. */
  private headers(key?: string): Record<string, string> {
    const headers = new Headers({ 'Content-Type': 'application/json' });
    if (this.transport.token) headers.set('Authorization', `Bearer ${this.transport.token}`);
    if (key) headers.set('Idempotency-Key', key);
    if (this.day) headers.set('First-Attempt-Day', this.day);
    return Object.fromEntries(headers);
  }

  private readHeaders(headers: Pick<Headers, 'get'>) {
    this.retryAfter = Number(headers.get('Retry-After')) * 1_000 || 0;
    this.reportedDay = headers.get('Trading-Day') ?? undefined;
    if (this.reportedDay) this.transport.latest = { day: this.reportedDay, time: Date.now() };
  }

  /** Moves the call to the current trading day, and says whether to try again. No attempt may be in doubt: it would be executed twice. */
  async changeDay(problem: Problem): Promise<boolean> {
    this.day = this.reportedDay ?? this.day;
    // The first change is routine and needs no patience. Further ones mean that web nodes disagree.
    if (this.hasChangedDay) return this.wait(problem);
    this.hasChangedDay = true;
    return true;
  }

  /** Waits for the next attempt, if there is time for one. */
  async wait(problem: Problem): Promise<boolean> {
    const { signal } = this.options;
    if (signal?.aborted) return false;
    this.failures += 1;
    const count = this.transport.addresses.length;
    const isLimited = problem.code === 'tooManyRequests';
    if (!isLimited) this.transport.node = this.node = (this.node! + 1) % count;
    const pause = Math.max(backoff(this.failures), isLimited || this.failures % count === 0 ? this.retryAfter : 0);
    if (performance.now() + pause >= this.deadline) return false;
    await sleep(pause, signal);
    return !signal?.aborted;
  }

  /** What a call throws when it has certainly had no effect. */
  error(problem: Problem): unknown {
    const { signal } = this.options;
    const isTemporary = [408, 429].includes(problem.status) || problem.status >= 500 || isDayEnded(problem);
    if (!isTemporary) return new Rejected(problem);
    return signal?.aborted ? signal.reason : new Unavailable(problem.detail);
  }
}
