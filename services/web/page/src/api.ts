// Requests over HTTP, and their responses.

export type Side = 'buy' | 'sell';

export interface Instrument {
  symbol: string;
  currency: string | null;
  priceDecimals: number;
  tick: string;
  lot: string;
  phase: string;
  lastPrice: string | null;
  /** Fees as a share of the value. */
  makerFee: string;
  takerFee: string;
  /** What may be paid and asked now, if that is limited. */
  lowestPrice: string | null;
  highestPrice: string | null;
  /** The asset that a buyer receives; shares of the instrument if there is none. */
  base: string | null;
  ticks: { from: string; tick: string }[];
  feeTiers: { makerFee: string; takerFee: string }[];
  minimumValue: string | null;
  delisted: boolean;
}

export type OrderType = 'market' | 'limit' | 'stop' | 'stopLimit';

export interface Order {
  id: string;
  creationTime: number;
  symbol: string;
  side: Side;
  orderType: OrderType;
  timeInForce: string;
  price: string | null;
  stopPrice: string | null;
  postOnly: boolean;
  quantity: string;
  filledQuantity: string;
  remainingQuantity: string;
  averagePrice: string | null;
  status: string;
}

/** One side of a trade. */
export interface Fill {
  id: string;
  orderId: string;
  time: number;
  symbol: string;
  side: Side;
  price: string;
  quantity: string;
  fee: string | null;
  maker: boolean | null;
  state: 'done' | 'corrected' | 'busted';
}

export interface Candle {
  time: number;
  open: string;
  high: string;
  low: string;
  close: string;
  volume: string;
}

export interface Balance {
  currency: string;
  available: string;
  withheld: string;
}

export interface Holdings {
  /** The account's name, or its number if it has none. */
  id: string;
  balances: Balance[];
  positions: { symbol: string; quantity: string; withheld: string }[];
}

/** A request that was not executed, with the reason as text. */
export class RequestError extends Error {
  constructor(
    message: string,
    readonly status: number,
    readonly field?: string,
  ) {
    super(message);
  }
}

let token: string | undefined;

export const signIn = (value: string | undefined) => {
  token = value;
};

export async function request<T>(method: string, path: string, body?: object, key?: string): Promise<T> {
  const headers: Record<string, string> = {};
  if (token) headers.authorization = `Bearer ${token}`;
  if (body) headers['content-type'] = 'application/json';
  if (key) headers['idempotency-key'] = key;
  const response = await fetch(path, { method, headers, body: body && JSON.stringify(body) });
  const result = (await response.json().catch(() => ({}))) as T & { detail?: string; field?: string };
  if (!response.ok) throw new RequestError(result.detail ?? response.statusText, response.status, result.field);
  return result;
}

/** Without TLS browsers make no UUIDs. Ids of the wallet have up to 20 characters. */
export const newId = (): string => crypto.randomUUID?.() ?? `${Date.now().toString(36)}-${Math.random().toString(36).slice(2, 12)}`;

const RETRY_FOR = 15_000;

/** Repeats a request until its outcome is known. The idempotency key makes sure that it is executed once. */
export async function requestUntilAnswered<T>(method: string, path: string, body?: object): Promise<T> {
  const key = newId();
  const until = Date.now() + RETRY_FOR;
  for (;;) {
    try {
      return await request<T>(method, path, body, key);
    } catch (error) {
      const isTemporary = !(error instanceof RequestError) || [429, 503, 504].includes(error.status);
      if (!isTemporary || Date.now() > until) throw error;
      await new Promise((resolve) => setTimeout(resolve, 300));
    }
  }
}

/** The texts of the API begin in lower case and have no full stop. */
export const sentence = (text: string) => `${text.charAt(0).toUpperCase()}${text.slice(1)}.`;

/** What is shown to people when a request has failed. */
export const errorText = (error: unknown) => (error instanceof RequestError ? sentence(error.message) : 'This server cannot be reached.');

/** Shows in `answer` that a request is sent, and then its result or why it was refused. Returns the error if there was one. */
export async function showOutcome(answer: HTMLElement, send: () => Promise<string>): Promise<unknown> {
  answer.className = 'answer';
  answer.textContent = 'Sending…';
  try {
    answer.textContent = await send();
    answer.classList.add('good');
    return undefined;
  } catch (error) {
    answer.textContent = errorText(error);
    answer.classList.add('bad');
    return error;
  }
}
