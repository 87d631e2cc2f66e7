// Sends a request until it has an outcome, and remembers whether an attempt may have been executed.

import { sendBatch } from './batch.js';
import { OutcomeUnknown, Unavailable } from './errors.js';
import { Attempts, isDayEnded } from './outcome.js';
import { newId, resendsUnseen, settled } from './platform.js';
import { type HttpRequest, Retry } from './retry.js';

/** These take no id, so a repetition would act again. */
const NOT_REPEATABLE = ['createKey', 'cancelParticipantOrders', 'cancelParticipantOrder'];
/** The hold's id is enough for these, and a new one would turn a program's own repetition into a conflict. */
const WITHOUT_KEY = ['postHold', 'voidHold'];
const BATCHES = ['batchOrders', 'bulkTransfers'];
/** Milliseconds after which the trading day of the latest response is too old for a new order request. */
const DAY_LIFETIME = 600_000;
const NO_DAY = 'the response lacks the header Trading-Day, without which a late retry could place an order twice: let your proxy pass it on';

/** The part of `fetch` that the client uses. It must not repeat requests, since the client could not see their lost attempts. */
export type Fetch = (
  url: string,
  request: { method: string; headers: Record<string, string>; body?: string; redirect: 'manual'; signal: AbortSignal },
) => Promise<{ ok: boolean; status: number; headers: { get(name: string): string | null }; json(): Promise<unknown> }>;

export interface ClientOptions {
  /** Milliseconds for which a request is repeated: 30,000. */
  patience?: number;
  /** Milliseconds that each attempt may take: 10,000. */
  timeout?: number;
  /** Replaces the global `fetch`, for example to trust a private authority or to use a proxy. */
  fetch?: Fetch;
  /** Options of the package `ws` for subscriptions in Node.js, such as `ca` or `agent`. */
  webSocket?: object;
  /** Sends the token to `http://` addresses beyond loopback, where anybody on the path can read it. This is for a private link. */
  allowUnencrypted?: boolean;
}

export interface CallOptions extends Pick<ClientOptions, 'patience' | 'timeout'> {
  /** Ends the call: with `OutcomeUnknown` if it may have been executed, and otherwise with the signal's reason. */
  signal?: AbortSignal;
  /** The `firstAttemptDay` of the `OutcomeUnknown` that this call repeats or looks up. */
  firstAttemptDay?: string;
}

interface Call extends HttpRequest {
  name: string;
  query?: Record<string, unknown>;
  takesKey?: boolean;
}

/** Whether others on the network can read a request to this address. `URL` gives every spelling of an IP address one form. */
function isExposed(address: string): boolean {
  return address.startsWith('http:') && !/^(localhost|127(\.\d+){3}|\[::1\]|\[::ffff:7f..:\w+\])$/.test(new URL(address).hostname);
}

function withQuery(path: string, query: Call['query'] = {}): string {
  const given = Object.entries(query).flatMap(([field, value]) => (value == null ? [] : [[field, String(value)]]));
  return given.length > 0 ? `${path}?${new URLSearchParams(given)}` : path;
}

/** Repeats a single request until it has an outcome, or until another attempt is of no use. */
async function sendOne<T>(retry: Retry, request: HttpRequest, attempts: Attempts, id?: string): Promise<T> {
  for (;;) {
    const { result, problem } = await retry.send<T>(request);
    if (!problem) return result;
    const isLate = isDayEnded(problem);
    if (isLate && (attempts.inDoubt || retry.hasUnseenAttempts)) throw new OutcomeUnknown(id, problem.detail, retry.day, true);
    const goesOn = isLate ? await retry.changeDay(problem) : !attempts.isOver(problem) && (await retry.wait(problem));
    if (!goesOn) throw attempts.inDoubt ? new OutcomeUnknown(id, problem.detail, retry.day) : retry.error(problem);
  }
}

export class Transport {
  readonly addresses: string[];
  readonly patience: number;
  readonly timeout: number;
  /** @internal The web node in use. */
  node = 0;
  /** @internal The trading day of the latest response that reported one, and the time of that response. */
  latest?: { day: string; time: number };
  readonly #token?: string;
  readonly #options: ClientOptions;
  #dayRequest?: Promise<unknown>;

  constructor(addresses: string | string[], token?: string, options: ClientOptions = {}) {
    this.addresses = [addresses].flat().map((address) => address.trim().replace(/\/+$/, ''));
    if (this.addresses.length === 0 || !this.addresses.every((address) => /^https?:\/\//.test(address))) {
      throw new TypeError(`${JSON.stringify(addresses)} are no addresses of web nodes: write them as in http://127.0.0.1:8080`);
    }
    this.#token = token?.trim();
    const exposed = this.#token && !options.allowUnencrypted && this.addresses.find(isExposed);
    if (exposed) {
      throw new TypeError(
        `the token would cross the network to ${new URL(exposed).hostname} unencrypted: use the web node's https:// address. ` +
          'On a private link, the option allowUnencrypted sends it anyway',
      );
    }
    this.#options = { ...options };
    this.patience = options.patience ?? 30_000;
    this.timeout = options.timeout ?? 10_000;
  }

  /** @internal It is no field, so that a logged client does not show it. */
  get token() {
    return this.#token;
  }

  /** @internal The options can hold a private key or a proxy's password, which a logged client must not show. */
  get clientOptions() {
    return this.#options;
  }

  /** @internal */
  async call<T>({ name, method, path, query, body, takesKey, key }: Call, options: CallOptions = {}): Promise<T> {
    const [isLedger, isWrite, isBatch] = [path.startsWith('/v1/wallet/'), method !== 'GET', BATCHES.includes(name)];
    // The caller may change its object between two attempts.
    const fields = JSON.parse(JSON.stringify(body ?? {}));
    const retry = new Retry(this, { ...options });
    if (path.startsWith('/v1/order')) retry.day = options.firstAttemptDay || (takesKey || isBatch ? await this.#currentDay(retry) : undefined);
    if (isBatch) return (await sendBatch(retry, path, fields.requests, isLedger)) as T;
    let id: string | undefined = key || fields.clientOrderId || fields.transaction_id || fields.id;
    if (takesKey && !id && !WITHOUT_KEY.includes(name)) id = key = newId();
    const attempts = new Attempts({ isWrite, isLedger, isRepeatable: !NOT_REPEATABLE.includes(name) });
    return sendOne(retry, { method, path: withQuery(path, query), body: body && fields, key }, attempts, id);
  }

  /** Returns the trading day, and asks for it if no recent response has reported it. Concurrent calls share that request. */
  async #currentDay(retry: Retry): Promise<string> {
    // Unlike the monotonic clock, the wall clock also advances while the machine sleeps.
    const isStale = () => !this.latest || Math.abs(Date.now() - this.latest.time) > DAY_LIFETIME;
    if (isStale() && this.#dayRequest) await settled(this.#dayRequest, retry.options.signal);
    // In a browser an outdated day ends as an unknown outcome, so each call asks first.
    if (isStale() || resendsUnseen()) {
      const attempts = new Attempts({ isWrite: false, isLedger: false, isRepeatable: true });
      this.#dayRequest = sendOne(retry, { method: 'GET', path: '/v1/time' }, attempts).finally(() => (this.#dayRequest = undefined));
      await this.#dayRequest;
    }
    if (!this.latest) throw new Unavailable(NO_DAY);
    return this.latest.day;
  }
}
