// Requests over HTTP, and their responses. The TypeScript client sends and repeats them.

// The page has its own WebSocket, so it imports the client without subscriptions and needs none of the client's packages.
import { Calls } from '../../../../clients/typescript/src/calls';
import { OutcomeUnknown, Rejected, Unavailable } from '../../../../clients/typescript/src/errors';
import type { Fetch } from '../../../../clients/typescript/src/transport';

export { newId } from '../../../../clients/typescript/src/platform';
export type { NewOrder, NewWithdrawal } from '../../../../clients/typescript/src/types';
export { OutcomeUnknown, Rejected, Unavailable };

export type Side = 'buy' | 'sell';

export type ContractState = 'trading' | 'ended' | 'announced' | 'settling' | 'settled' | 'removed';

export interface Contract {
  description: string;
  cap: string;
  expiryTime: number;
  state: ContractState;
  finalPrice: string | null;
  waitSeconds: number;
  eventTitle?: string;
  result?: { price: string; void: boolean; paymentTime: number | null };
  pool: string;
  event?: string;
  category?: string;
  source?: string;
  startTime?: number;
  openInterest: string;
  volume: string;
  /** These two come only with an instrument that was requested by its symbol. */
  rules?: string;
  clarifications?: { time: number; text: string }[];
}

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
  contract?: Contract;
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
  stopLossPrice?: string;
  stopLossLimit?: string;
  stopLossTriggered?: boolean;
  /** A stop order that has triggered and is still open. */
  triggered?: boolean;
  trailingTicks?: number;
  trailingBasisPoints?: number;
  postOnly: boolean;
  reduceOnly?: boolean;
  quantity: string;
  filledQuantity: string;
  remainingQuantity: string;
  averagePrice: string | null;
  status: string;
  cancelReason?: string;
  predecessorId?: string;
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

/** Milliseconds for which the client repeats a request while the user waits. */
const PATIENCE = 15_000;
/** Milliseconds after which a read is given up, so that a view recovers from a connection that hangs. */
const READ_TIMEOUT = 15_000;
/** Milliseconds for a write that is not repeated, such as an operator's instruction. */
const WRITE_TIMEOUT = 60_000;

// The page talks only to the web node that has served it. That is without TLS only where its operator has allowed it.
export const connect = (token?: string, fetch?: Fetch) => new Calls(location.origin, token, { patience: PATIENCE, allowUnencrypted: true, fetch });
let current: Calls | undefined;
let tag = '';

/** The client of the user who is signed in. */
export const client = () => (current ??= connect());

/** Tells the users of one tab apart in its storage. It is a hash of 32 bits, so it does not reveal a token. */
export const userTag = () => tag;

/** `user` identifies the user across sign-ins. */
export function signIn(token: string | undefined, user = token ?? '') {
  current = connect(token);
  tag = String([...user].reduce((hash, letter) => Math.imul(hash ^ letter.charCodeAt(0), 0x0100_0193) >>> 0, 0x811c_9dc5));
}

/** Makes a single attempt, which suits views that refresh themselves and requests that have no idempotency key. */
export const request = <T>(method: string, path: string, body?: object, timeout = method === 'GET' ? READ_TIMEOUT : WRITE_TIMEOUT) =>
  client().call<T>({ name: path, method, path, body }, { patience: 0, timeout });

export const hasStatus = (error: unknown, ...statuses: number[]) => error instanceof Rejected && statuses.includes(error.problem.status);

/** The texts of the API begin in lower case and have no full stop. */
export const sentence = (text: string) => `${text.charAt(0).toUpperCase()}${text.slice(1)}.`;

/** The client's own descriptions of network failures begin with the address, and are written for programmers. */
export const causeText = (detail: string) => (detail.startsWith(location.origin) ? 'This server cannot be reached.' : sentence(detail));

/** What is shown to people when a request has failed. */
export function errorText(error: unknown): string {
  if (error instanceof Rejected) return sentence(error.problem.detail);
  if (error instanceof Unavailable) return causeText(error.detail);
  if (error instanceof OutcomeUnknown) return `The outcome is unknown: check whether this was executed before you send it again. ${causeText(error.detail)}`;
  return error instanceof Error ? error.message : String(error);
}
