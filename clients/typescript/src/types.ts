// The types of the HTTP API. Written by clients/generate.py. Do not edit.

/** An exact decimal, as in "223.50". A `number` would round it. */
export type Decimal = string;

/** One account. */
export interface Account {
  /** The balance in each currency. */
  balances: Array<Balance>;
  /** The account's name, or its number if it has no name. */
  id: string;
  /** The position in each instrument. */
  positions: Array<Position>;
}

/** A change of an account other than of its money. */
export interface AccountChange {
  /** The account's name. */
  account: string;
  limits?: BalanceLimits | null;
  /** All of the new metadata. Present only with the types `opened` and `metadata`. */
  metadata?: Record<string, unknown> | null;
  /** The cluster to which the account has moved, if any. */
  moved_to?: string | null;
  /** The account's number, as used by operators. */
  number: number;
  /** Whether transfers may overdraw the account after the change. */
  overdraft: boolean;
  /** The position in the log. All changes and postings of a group have the same one. */
  seq: number;
  /** The account's status after the change. */
  status: StatusName;
  /** The time of the change, in Unix milliseconds. */
  time: number;
  /** What has happened. */
  type: AccountChangeType;
}

/** What has happened to an account. */
export type AccountChangeType = "opened" | "status" | "limits" | "metadata" | "moved";

/** A request's metadata, value date and links to reversals. */
export interface Annotations {
  /** Present if the books were closed at `value_date`: the start of the open period, at which the money counts. */
  counts_at?: number | null;
  /** Client-defined key-value pairs, visible only to the participant that sent the request. */
  metadata?: Record<string, unknown> | null;
  /** Id of the transfer that has reversed this one. */
  reversed_by?: string | null;
  /** Id of the transfer that this one reverses. */
  reverses?: string | null;
  /** The value date for the client's accounting, in Unix milliseconds. */
  value_date?: number | null;
}

/** The indicative result of an auction if it ended now. */
export interface Auction {
  /** The earliest end of the call phase, in Unix milliseconds. Unless extended, it ends then or at a random moment soon after. */
  earliestEnd?: number | null;
  /** The quantity executable at the indicative price that would stay unfilled. */
  imbalanceQuantity: Decimal;
  imbalanceSide?: Side | null;
  /** The quantity that would trade. */
  matchedQuantity: Decimal;
  /** The indicative price; null if nothing would trade. */
  price?: Decimal | null;
  reason?: CallReason | null;
}

/** Money in one currency. */
export interface Balance {
  /** The amount available to spend. */
  available: Decimal;
  /** The currency code. */
  currency: string;
  /** The amount reserved for open orders and holds. */
  withheld: Decimal;
}

/** The limits that the owner has set for a balance. */
export interface BalanceLimits {
  /** The currency code. */
  currency: string;
  /** The highest total balance that a transfer may leave. */
  max_balance?: Decimal | null;
  /** The lowest available balance that a debit may leave. */
  min_balance?: Decimal | null;
}

/** A transfer between two accounts. */
export interface BalanceTransfer {
  /** The amount, as a positive decimal string. */
  amount: Decimal;
  /** A number for the client's own use. */
  code?: number | null;
  /** The currency code. */
  currency: string;
  /** The debit account. It belongs to the key's owner. */
  from_account: string;
  /** Client-defined key-value pairs, up to 1,024 bytes as JSON. They cannot be erased from the log. */
  metadata?: Record<string, unknown> | null;
  /** A client-defined reference: a UUID, 32 hexadecimal digits, or any text up to 128 bytes. */
  reference?: string | null;
  /** The credit account. */
  to_account: string;
  /** The cluster of `to_account`, for a cross-cluster transfer. */
  to_cluster?: string | null;
  /** The request's id, used as its idempotency key: up to 128 bytes. */
  transaction_id: string;
  /** Transfer the available funds if they are less than `amount`. Not supported across clusters. */
  up_to_available?: boolean | null;
  value_date?: Time | null;
}

/** A candle (OHLCV). Intervals without trades have no candle. */
export interface Bar {
  /** The last price. */
  close: Decimal;
  /** The highest price. */
  high: Decimal;
  /** The lowest price. */
  low: Decimal;
  /** The first price. */
  open: Decimal;
  /** The start of the interval, in Unix milliseconds. */
  time: number;
  /** The traded quantity. */
  volume: Decimal;
}

/** A batch of order requests. */
export interface Batch {
  /** Requests for the same order execute in sequence. Other requests do not wait for each other. */
  requests: Array<BatchRequest>;
}

/** One request in a batch. Set exactly one field. */
export interface BatchRequest {
  cancel?: CancelOf | null;
  cancelAll?: CancelAllOf | null;
  cancelAllAfter?: CancelAllAfter | null;
  change?: ChangeOf | null;
  place?: NewOrder | null;
}

/** The answer to one request of a batch: its fields depend on the request. */
export interface BatchResult {
  /** When the dead man's switch will cancel all open orders, in Unix milliseconds. */
  cancelTime?: number | null;
  /** The number of cancelled orders. */
  cancelled?: number | null;
  error?: Problem | null;
  order?: Order | null;
  preview?: Preview | null;
  /** The HTTP status that the request alone would have had. */
  status: number;
}

/** The answers to a batch, in the order of its requests. */
export interface BatchResults {
  /** One for each request. */
  results: Array<BatchResult>;
  /** The client adds this if an outcome is unknown. Pass it to your own retry or lookup. */
  firstAttemptDay?: string;
}

/** One message of a batch. */
export interface BatchedWebhook {
  /** The `webhook-id` that the message would have alone. It is the same at every web node, so deduplicate by it. */
  id: string;
  /** The body that the message would have alone. */
  message: Webhook;
}

/** An order book, aggregated by price level. */
export interface Book {
  /** The ask levels as pairs of price and quantity, lowest price first. */
  asks: Array<Array<Decimal>>;
  /** The bid levels as pairs of price and quantity, highest price first. */
  bids: Array<Array<Decimal>>;
  /** The sequence number of the last event included, as in the WebSocket book channel. */
  seq: number;
  /** The instrument's symbol. */
  symbol: string;
}

/** Requests to the ledger. */
export interface Bulk {
  /** The requests, in execution order. Each succeeds or fails independently. */
  requests: Array<BulkRequest>;
}

/** One request in a batch. Set exactly one field. */
export interface BulkRequest {
  group?: Group | null;
  hold?: NewHold | null;
  legs?: LegsTransfer | null;
  limits?: LimitsOf | null;
  metadata?: MetadataOf | null;
  open?: NewAccount | null;
  post?: PostOf | null;
  post_sent?: PostSentOf | null;
  reverse?: ReversalOf | null;
  status?: StatusOf | null;
  transfer?: BalanceTransfer | null;
  void?: VoidOf | null;
}

/** The answer to one request of a batch. */
export interface BulkResult {
  account?: OpenedAccount | null;
  error?: Problem | null;
  executed?: Executed | null;
  group?: ExecutedGroup | null;
  /** The HTTP status that the request alone would have had. */
  status: number;
}

/** The answers to a batch, in the order of its requests. */
export interface BulkResults {
  /** One for each request. */
  results: Array<BulkResult>;
}

/** The reason for an auction call phase that ends automatically. */
export type CallReason = "volatilityInterruption" | "randomEnd" | "priceExtension" | "marketOrderExtension";

/** A dead man's switch. */
export interface CancelAllAfter {
  /** Milliseconds until all open orders are cancelled, unless this request comes again. 0 turns the switch off. */
  timeout: number;
}

/** Which open orders are cancelled. */
export interface CancelAllOf {
  /** The request's idempotency key. */
  idempotencyKey?: string | null;
  /** Cancel only orders for this symbol. */
  symbol?: string | null;
}

/** A request to cancel the order identified by `id` or `clientOrderId`. */
export interface CancelOf {
  /** The client's id of the order. */
  clientOrderId?: string | null;
  /** The order's id. */
  id?: string | null;
  /** The request's idempotency key. */
  idempotencyKey?: string | null;
}

/** Why an order was cancelled or has expired. */
export type CancelReason = "requested" | "immediateRemainder" | "noLiquidity" | "fillOrKill" | "minimumQuantity" | "selfTrade" | "expired" | "auctionRemainder" | "massCancel" | "operator" | "participantStopped" | "clientGone";

/** How many orders were cancelled. */
export interface CancelledAll {
  /** The number of cancelled orders. */
  cancelled: number;
}

/** Candles, the oldest first. */
export interface Candles {
  /** The candles. */
  candles: Array<Bar>;
}

/** An amendment to an order. At least one field is required. */
export interface Change {
  /** The new limit price. */
  price?: Decimal | null;
  /** The new total quantity, including the filled quantity. */
  quantity?: Decimal | null;
  /** For an order in a contract: the order may only reduce the account's position, and reserves no money. A replace cannot change this. A change that omits it keeps it. */
  reduceOnly?: boolean | null;
  /** The order's limit once its stop-loss has triggered. Without it, or with 0, the order executes at the market. A change that omits it keeps it. */
  stopLossLimit?: Decimal | null;
  /** The stop-loss of a limit order: when a trade reaches this price, the rest of the order leaves the book and executes as a stop. A change that omits it keeps it. */
  stopLossPrice?: Decimal | null;
  /** The new stop price. */
  stopPrice?: Decimal | null;
  /** For a stop order, instead of a stop price: the stop follows the best price at a distance of this many hundredths of a percent. A change that omits it keeps it. */
  trailingBasisPoints?: number | null;
  /** For a stop order, instead of a stop price: the stop follows the best price at a distance of this many ticks. A change that omits it keeps it. */
  trailingTicks?: number | null;
}

/** An amendment to the order identified by `id` or `clientOrderId`. */
export interface ChangeOf {
  /** The client's id of the order. */
  clientOrderId?: string | null;
  /** The order's id. */
  id?: string | null;
  /** The request's idempotency key. */
  idempotencyKey?: string | null;
  /** The new limit price. */
  price?: Decimal | null;
  /** The new total quantity, including the filled quantity. */
  quantity?: Decimal | null;
  /** For an order in a contract: the order may only reduce the account's position, and reserves no money. A replace cannot change this. A change that omits it keeps it. */
  reduceOnly?: boolean | null;
  /** The order's limit once its stop-loss has triggered. Without it, or with 0, the order executes at the market. A change that omits it keeps it. */
  stopLossLimit?: Decimal | null;
  /** The stop-loss of a limit order: when a trade reaches this price, the rest of the order leaves the book and executes as a stop. A change that omits it keeps it. */
  stopLossPrice?: Decimal | null;
  /** The new stop price. */
  stopPrice?: Decimal | null;
  /** For a stop order, instead of a stop price: the stop follows the best price at a distance of this many hundredths of a percent. A change that omits it keeps it. */
  trailingBasisPoints?: number | null;
  /** For a stop order, instead of a stop price: the stop follows the best price at a distance of this many ticks. A change that omits it keeps it. */
  trailingTicks?: number | null;
}

/** An addition to the rules of a contract. */
export interface Clarification {
  /** Its text. */
  text: string;
  /** When it was added, in Unix milliseconds. */
  time: number;
}

/** What has closed a position. */
export type ClosedBy = "trade" | "settlement" | "void";

/** A position, or a part of one, that a fill or a settlement has closed. The amounts of money exclude fees. */
export interface ClosedPosition {
  /** The account's name or number. */
  account: string;
  /** What has closed it. */
  closedBy: ClosedBy;
  /** What was paid for this quantity. */
  cost: Decimal;
  /** The currency of the amounts. */
  currency: string;
  /** Its number in this list. */
  id: string;
  /** The name of the outcome, if the contract belongs to an event. */
  outcome?: string | null;
  /** What was received for it. */
  payment: Decimal;
  /** The price of the fill, or the final price. It is the price of Yes. */
  price: Decimal;
  /** The closed quantity. */
  quantity: Decimal;
  /** The question: the title of the event, or else the contract's description. */
  question: string;
  /** `payment` less `cost`, which is negative for a loss. */
  result: Decimal;
  /** The side that was held. */
  side: PositionSide;
  /** The contract's symbol. */
  symbol: string;
  /** When it was closed, in Unix milliseconds. */
  time: number;
}

/** A page of closed positions. */
export interface ClosedPositions {
  /** The next page's cursor: pass it as `before`. Null on the last page. */
  next?: string | null;
  /** The newest first. */
  positions: Array<ClosedPosition>;
}

/** A machine-readable error code. Existing codes keep their meaning; new codes may be added. */
export type Code = "malformedRequest" | "missingField" | "repeatedField" | "unknownField" | "invalidField" | "invalidTime" | "notFound" | "methodNotAllowed" | "requestTimeout" | "bodyTooLarge" | "headTooLarge" | "unauthorized" | "tooManyRequests" | "requestInProgress" | "idempotencyKeyReused" | "tradingDayEnded" | "notCurrent" | "exchangeUnreachable" | "exchangeBusy" | "orderTooOld" | "outcomeUnknown" | "historyUnavailable" | "historyRemoved" | "historyLost" | "nothingToDo" | "unknownSymbol" | "unknownOrder" | "orderFinished" | "orderChanged" | "unsupportedOrder" | "tradingPhase" | "zeroQuantity" | "offLot" | "quantityTooLarge" | "quantityBelowFilled" | "priceNotPositive" | "offTick" | "priceTooLarge" | "outsideBands" | "outsideCollar" | "wouldMatch" | "invalidStopPrice" | "stopPriceReached" | "invalidDisplayQuantity" | "insufficientFunds" | "insufficientShares" | "orderQuantityLimit" | "orderValueLimit" | "positionLimit" | "dayVolumeLimit" | "openOrdersLimit" | "notPermitted" | "notVerified" | "tradingStopped" | "unknownAccount" | "accountExists" | "accountStatus" | "accountMoved" | "unknownCurrency" | "unknownCluster" | "tooManyDecimals" | "unbalanced" | "unknownTransfer" | "holdFinished" | "transactionIdReused" | "accountInUse" | "maxBalanceExceeded" | "booksClosed" | "creditNotPermitted" | "statusSetByOperator" | "transitAccount" | "reservedName" | "linkChanged" | "invalidGroup" | "groupFailed" | "notReversible" | "alreadyReversed" | "rejected";

/** The terms and state of a contract, which anyone may sell first and which ends in a payment between 0 and its cap. */
export interface ContractInfo {
  /** The highest final price. Orders have prices below it. */
  cap: Decimal;
  /** Its category in the catalogue. */
  category?: string | null;
  /** The additions to the rules, the oldest first. Only if the instrument was asked for by its symbol. */
  clarifications?: Array<Clarification> | null;
  /** The question, or the name of an event's outcome, as plain text. */
  description: string;
  /** The event of which it is an outcome. At most one outcome of an event wins. */
  event?: string | null;
  /** The question of that event. */
  eventTitle?: string | null;
  /** When trading stops or has stopped, in Unix milliseconds. */
  expiryTime: number;
  /** The price at which positions are paid. Null until the payments begin. */
  finalPrice?: Decimal | null;
  /** The quantity of all long positions, which equals that of all short ones. It is 0 once the payments begin. */
  openInterest: Decimal;
  /** The money that the open positions have paid in. */
  pool: Decimal;
  result?: ContractResult | null;
  /** What decides the result, as plain text. Only if the instrument was asked for by its symbol. */
  rules?: string | null;
  /** Where the result is published. */
  source?: string | null;
  /** When trading starts, in Unix milliseconds, if that was later than the listing. */
  startTime?: number | null;
  /** Where the contract is in its life. */
  state: ContractState;
  /** The quantity that has traded. */
  volume: Decimal;
  /** The time from the announcement of the result to its payment. */
  waitSeconds: number;
}

/** An account's position in a contract. The amounts of money exclude fees. */
export interface ContractPosition {
  /** The account's name or number. */
  account: string;
  /** What was paid for the open quantity. */
  cost: Decimal;
  /** The currency of the amounts. */
  currency: string;
  /** The average price at which the open quantity was entered. Null if the position has closed. */
  entryPrice?: Decimal | null;
  /** The final price if it is known, and otherwise the price of the last trade. */
  markPrice: Decimal;
  /** The most that the position can pay: its quantity times the cap. */
  maxPayout: Decimal;
  /** The quantity, which is negative for a short position. The channel gives "0" when a position has closed. */
  quantity: Decimal;
  /** The result of the quantity that was closed since the position was opened. */
  realized: Decimal;
  settlement?: PositionSettlement | null;
  /** The contract's symbol. */
  symbol: string;
  /** The result of closing the position at `markPrice`: `value` less `cost`. */
  unrealized: Decimal;
  /** What closing the position at `markPrice` would pay. */
  value: Decimal;
}

/** A page of positions in contracts. */
export interface ContractPositions {
  /** The next page's cursor: pass it as `after`. Null on the last page. */
  next?: string | null;
  /** The open positions, by account. */
  positions: Array<ContractPosition>;
}

/** What an order in a contract would cost and could pay. It counts the estimated fills at their prices, and the quantity that would stay open at its limit. */
export interface ContractPreview {
  /** What is paid for the quantity that opens a position, with the fee of the whole order. */
  cost: Decimal;
  /** The most that the opened quantity can pay: its quantity times the cap. */
  payout: Decimal;
  /** What is received for the quantity that closes the account's position, before the fee. */
  proceeds: Decimal;
}

/** The result of a contract. */
export interface ContractResult {
  /** When the payments begin, in Unix milliseconds. Null while a halt holds them, and once they have begun. */
  paymentTime?: number | null;
  /** The final price. */
  price: Decimal;
  /** Whether the question is void. */
  void: boolean;
}

/** Where a contract is in its life. */
export type ContractState = "trading" | "ended" | "announced" | "settling" | "settled" | "removed";

/** The state of a dead man's switch. */
export interface Countdown {
  /** When all open orders will be cancelled, in Unix milliseconds. Null if the switch is off. */
  cancelTime?: number | null;
}

/** The result of a request executed by this attempt or an earlier one. */
export interface Executed {
  /** Why a cross-cluster transfer failed. */
  Detail?: string | null;
  /** `success`. A cross-cluster transfer can also be `pending`, or `failed` if the destination rejected it. A local rejection returns an HTTP error with a `code` instead. */
  Status: string;
  /** The request's id, or the hold's id for a post or void sent without a `transaction_id`. */
  Transaction_id: string;
  /** The amount transferred or reserved. For a multi-leg transfer, the sum of the credits. */
  amount?: Decimal | null;
  /** The resulting balances of the affected accounts that belong to the key's owner. */
  balances?: Array<ResultingBalance>;
  /** The currency of `amount` and `balances`. */
  currency?: string | null;
  /** True if an earlier attempt was executed, so this one changed nothing. */
  repeated: boolean;
  /** The log position from which reads include this request. */
  seq: number;
}

/** The result of a group executed by this attempt or an earlier one. */
export interface ExecutedGroup {
  /** True if an earlier attempt was executed, so this one changed nothing. */
  repeated: boolean;
  /** One for each operation. */
  results: Array<Executed>;
  /** The log position at which the whole group becomes visible to reads, atomically. */
  seq: number;
}

/** Executions. */
export interface Executions {
  /** One execution for each side of a trade that belongs to this key or its participant. */
  executions: Array<Fill>;
  /** The next page's cursor: pass it as `before`, or as `after` if you used that. Null on the last page. */
  next?: string | null;
}

/** The fee rates of one tier, as fractions of a trade's value. */
export interface FeeTier {
  /** The rate for resting orders. Negative for a rebate, which never exceeds the same trade's taker fee. */
  makerFee: Decimal;
  /** The rate for orders filled on entry or in an auction. */
  takerFee: Decimal;
}

/** One side of a trade, as its owner sees it. */
export interface Fill {
  /** The fee paid, in the instrument's currency. */
  fee?: Decimal | null;
  /** The trade id, shared by both sides. */
  id: string;
  /** Whether the order was resting when it was filled; absent in auctions. */
  maker?: boolean | null;
  /** The order that was filled. */
  orderId: string;
  orderType?: OrderType | null;
  /** The trade price. */
  price: Decimal;
  /** The traded quantity. */
  quantity: Decimal;
  /** Buy or sell. */
  side: Side;
  /** Whether the trade stands, was corrected or was busted. */
  state: TradeState;
  /** The instrument's symbol. */
  symbol: string;
  /** The trade time, in Unix milliseconds. */
  time: number;
}

/** The response format of a list. */
export type Format = "json" | "csv";

/** A customer's funding account, and whether withdrawals are enabled. */
export interface Funding {
  /** The account that gets deposits and pays withdrawals. */
  account: string;
  /** Whether the customer has given bank details to the payment provider. */
  canWithdraw: boolean;
}

/** Operations that are executed atomically. */
export interface Group {
  /** The operations, in execution order. Each sees the effects of those before it. */
  operations: Array<GroupOperation>;
}

/** One operation in a group. Set exactly one field. */
export interface GroupOperation {
  hold?: NewHold | null;
  legs?: LegsTransfer | null;
  limits?: LimitsOf | null;
  metadata?: MetadataOf | null;
  open?: NewAccount | null;
  post?: PostOf | null;
  reverse?: ReversalOf | null;
  status?: StatusOf | null;
  transfer?: BalanceTransfer | null;
  void?: VoidOf | null;
}

/** The accounts and fee tier of the key's owner. */
export interface Holdings {
  /** The accounts that are numbered or have traded. The first is the default for orders. */
  accounts: Array<Account>;
  /** The owner's tier in the `feeTiers` of every instrument. */
  feeTier: number;
}

/** Open holds, the newest first. */
export interface Holds {
  /** The holds. */
  holds: Array<TransferView>;
  /** The next page's cursor: pass it as `before`. Null on the last page. */
  next?: string | null;
}

/** What the ledger has of the ids and accounts, and what this key may import. */
export interface ImportCheck {
  /** The accounts that belong to this key's owner and, if that is a custodian, to others. */
  accounts: Array<WalletAccount>;
  /** The start of the open period of the books, in Unix milliseconds; 0 if nothing is closed. */
  closed_before: number;
  /** Whether the value dates of this key's owner count. */
  counts_value_dates: boolean;
  /** All currencies. */
  currencies: Array<ImportCurrency>;
  /** Whether this key may move money between the accounts of others. */
  is_custodian: boolean;
  /** Whether its value dates count and it may also set a negative `min_balance`. */
  may_import_credit: boolean;
  /** Whether this key may set limits. */
  may_manage: boolean;
  /** For a custodian, the owner of each of `taken_names`. */
  owners: Array<number>;
  /** The number of this key's owner. */
  participant: number;
  /** The number of requests that this key may send in a second. */
  rate_limit: number;
  /** The names that belong to other participants. */
  taken_names: Array<string>;
  /** The time zone of the books. */
  time_zone: string;
  /** The requests whose ids are used. */
  transfers: Array<TransferView>;
}

/** The ids and accounts to look up. */
export interface ImportCheckRequest {
  /** Names of accounts. */
  accounts?: Array<string> | null;
  /** Ids of requests of this key's owner. */
  transaction_ids?: Array<string> | null;
}

/** A currency of the ledger. */
export interface ImportCurrency {
  /** The currency code. */
  code: string;
  /** The number of digits after the decimal point. */
  decimals: number;
}

/** An API key. */
export interface Key {
  /** When the key expires, in Unix milliseconds. Null if it never does. */
  expireTime?: number | null;
  /** The key's id. */
  id: string;
  /** Whether the key is revoked. */
  revoked: boolean;
  /** The key's permissions: read, trade, transfer, withdraw, manage, keys. */
  scopes: Array<string>;
  /** The bearer token. It is returned only when the key is created, and is not stored. */
  token?: string | null;
}

/** The API keys of a participant. */
export interface Keys {
  /** The keys, oldest first, excluding those configured in a web node's key file. */
  keys: Array<Key>;
  /** The `id` of the calling key. */
  own: string;
}

/** A participant's own kill switch. */
export interface KillSwitch {
  /** True cancels all the participant's orders and rejects new ones. False allows new orders again. */
  on: boolean;
}

/** The time in force of a new order. */
export type Lasting = "day" | "goodTillCancel" | "immediateOrCancel" | "fillOrKill" | "goodTillDate" | "atTheOpen" | "atTheClose";

/** One debit or credit of a multi-leg transfer. */
export interface Leg {
  /** The account. A debited account must belong to the key's owner. */
  account: string;
  /** The amount: positive for a credit, negative for a debit. */
  amount: Decimal;
}

/** One account's part of a transfer. */
export interface LegView {
  /** The account. */
  account: string;
  /** The amount: positive for a credit, negative for a debit. */
  amount: Decimal;
  /** The account's cluster, if different from this one. */
  cluster?: string | null;
}

/** An atomic transfer between several accounts. */
export interface LegsTransfer {
  /** A number for the client's own use. */
  code?: number | null;
  /** The currency code. */
  currency: string;
  /** The debits and credits, which must sum to zero. */
  legs: Array<Leg>;
  /** Client-defined key-value pairs, up to 1,024 bytes as JSON. They cannot be erased from the log. */
  metadata?: Record<string, unknown> | null;
  /** A client-defined reference: a UUID, 32 hexadecimal digits, or any text up to 128 bytes. */
  reference?: string | null;
  /** The request's id, used as its idempotency key. */
  transaction_id: string;
  value_date?: Time | null;
}

/** An account and its new limits. */
export interface LimitsOf {
  /** The account. It belongs to the key's owner. */
  account: string;
  /** The currency whose limits are replaced. */
  currency: string;
  /** The highest balance that a transfer may leave, counting incoming and outgoing holds. Default: no limit. */
  max_balance?: Decimal | null;
  /** The lowest available balance that a debit may leave. A negative value is a credit limit. Default: zero. */
  min_balance?: Decimal | null;
  /** The request's id, used as its idempotency key. */
  transaction_id?: string | null;
}

/** An instrument and its trading terms. */
export interface Listing {
  /** The asset that a buyer receives; absent if it receives shares. */
  base?: string | null;
  contract?: ContractInfo | null;
  /** The quote currency, if the instrument settles on this exchange. */
  currency?: string | null;
  /** Whether the instrument is delisted: it has no orders and stays closed. */
  delisted: boolean;
  /** The fee rates by tier, starting at 0. Tiers beyond the list use its last entry. */
  feeTiers: Array<FeeTier>;
  /** The highest price at which a new order can buy now, if there is such a limit. */
  highestPrice?: Decimal | null;
  /** The last trade price. */
  lastPrice?: Decimal | null;
  /** The lot size: quantities are multiples of it. */
  lot: Decimal;
  /** The lowest price at which a new order can sell now, if there is such a limit. */
  lowestPrice?: Decimal | null;
  /** The tier 0 fee for resting orders, as a fraction of the trade's value. */
  makerFee: Decimal;
  /** The lowest value of an order, if there is such a limit. */
  minimumValue?: Decimal | null;
  /** The current trading phase. */
  phase: Phase;
  /** The number of decimal places in prices. */
  priceDecimals: number;
  /** The number of decimal places in quantities. */
  quantityDecimals: number;
  /** The instrument's symbol. */
  symbol: string;
  /** The tier 0 fee for orders filled on entry or in an auction, as a fraction of the trade's value. */
  takerFee: Decimal;
  /** Whether this is a test instrument. */
  test: boolean;
  /** The tick size in the first band of `ticks`. */
  tick: Decimal;
  /** The tick table, by price. */
  ticks: Array<TickBand>;
}

/** A page of instruments. */
export interface Listings {
  /** The instruments, in the order in which they were defined, with contracts last. */
  instruments: Array<Listing>;
  /** The next page's cursor: pass it as `after`. Absent on the last page. */
  next?: string | null;
}

/** An account and its new metadata. */
export interface MetadataOf {
  /** The account. It belongs to the key's owner. */
  account: string;
  /** Client-defined key-value pairs, up to 1,024 bytes as JSON. They cannot be erased from the log. */
  metadata: Record<string, unknown>;
  /** The request's id, used as its idempotency key. */
  transaction_id?: string | null;
}

/** A change of an account's money or shares. */
export interface Movement {
  /** The account. */
  account: string;
  /** The amount: positive for a credit, negative for a debit. */
  amount: Decimal;
  /** The currency, or the symbol of the shares. */
  asset: string;
  /** The balance after the movement, including reserved amounts. */
  balance: Decimal;
  /** The movement's id. Later movements have higher ids. */
  id: string;
  /** The contract of a settlement. Absent for other types. */
  symbol?: string | null;
  /** The time of the movement, in Unix milliseconds. */
  time: number;
  /** The id of the trade that caused the movement, if any. */
  tradeId?: string | null;
  /** The reason for the movement. */
  type: MovementType;
}

/** Why money or shares of an account changed. */
export type MovementType = "deposit" | "withdrawal" | "trade" | "fee" | "correction" | "transfer" | "settlement";

/** A page of changes to balances and positions. */
export interface Movements {
  /** The changes. */
  movements: Array<Movement>;
  /** The next page's cursor: pass it as `before`, or as `after` if you used that. Null on the last page. */
  next?: string | null;
}

/** A new account. */
export interface NewAccount {
  /** The account's name: up to 128 bytes, and not only digits. */
  account: string;
  /** Client-defined key-value pairs, up to 1,024 bytes as JSON. They cannot be erased from the log. */
  metadata?: Record<string, unknown> | null;
  /** The request's id, used as its idempotency key. */
  transaction_id?: string | null;
}

/** A deposit by card. */
export interface NewDeposit {
  /** The amount, as a decimal string. */
  amount: Decimal;
  /** The currency code. */
  currency: string;
  /** Your id for the deposit, used as its idempotency key. */
  id: string;
  /** Where the browser goes after the payment. */
  returnUrl?: string | null;
}

/** Money to reserve for a transfer. */
export interface NewHold {
  /** The amount, as a positive decimal string. */
  amount: Decimal;
  /** A number for the client's own use. */
  code?: number | null;
  /** The currency code. */
  currency: string;
  /** The debit account. It belongs to the key's owner. */
  from_account: string;
  /** Client-defined key-value pairs, up to 1,024 bytes as JSON. They cannot be erased from the log. */
  metadata?: Record<string, unknown> | null;
  /** A client-defined reference: a UUID, 32 hexadecimal digits, or any text up to 128 bytes. */
  reference?: string | null;
  /** Seconds until the hold expires and its money is released. Default: no expiry. */
  timeout?: number | null;
  /** The credit account. */
  to_account: string;
  /** The request's id, used as its idempotency key. */
  transaction_id: string;
  /** Reserve the available funds if they are less than `amount`. */
  up_to_available?: boolean | null;
  value_date?: Time | null;
}

/** A new API key. */
export interface NewKey {
  expireTime?: Time | null;
  /** The new key's permissions: a subset of the calling key's scopes. */
  scopes: Array<string>;
}

/** New limits of a balance. */
export interface NewLimits {
  /** The currency whose limits are replaced. */
  currency: string;
  /** The highest balance that a transfer may leave, counting incoming and outgoing holds. Default: no limit. */
  max_balance?: Decimal | null;
  /** The lowest available balance that a debit may leave. A negative value is a credit limit. Default: zero. */
  min_balance?: Decimal | null;
  /** The request's id, used as its idempotency key. */
  transaction_id?: string | null;
}

/** Metadata that replaces all earlier metadata. */
export interface NewMetadata {
  /** Client-defined key-value pairs, up to 1,024 bytes as JSON. They cannot be erased from the log. */
  metadata: Record<string, unknown>;
  /** The request's id, used as its idempotency key. */
  transaction_id?: string | null;
}

/** A request for a link to the payment provider's form for bank details. */
export interface NewOnboarding {
  /** Where the browser goes afterwards. */
  returnUrl: string;
}

/** A new order. */
export interface NewOrder {
  /** The trading account's name or number. Default: the first account in `GET /v1/account`. */
  account?: string | null;
  /** The order's value, excluding the fee. It is converted to a quantity, rounded down to whole lots. */
  amount?: Decimal | null;
  /** The client order id. It is also the idempotency key if no Idempotency-Key header is sent. */
  clientOrderId?: string | null;
  /** The visible quantity of an iceberg order. */
  displayQuantity?: Decimal | null;
  /** Validate the order and estimate its cost without placing it. */
  dryRun?: boolean | null;
  expireTime?: Time | null;
  orderType?: OrderType | null;
  /** Reject the order if it would match on entry. */
  postOnly?: boolean | null;
  /** The limit price, for `limit` and `stopLimit`. */
  price?: Decimal | null;
  /** The order quantity. Give either this or `amount`. */
  quantity?: Decimal | null;
  /** For an order in a contract: the order may only reduce the account's position, and reserves no money. A replace cannot change this. */
  reduceOnly?: boolean | null;
  selfTradePrevention?: SelfTradePrevention | null;
  /** Buy or sell. */
  side: Side;
  /** The order's limit once its stop-loss has triggered. Without it, or with 0, the order executes at the market. */
  stopLossLimit?: Decimal | null;
  /** The stop-loss of a limit order: when a trade reaches this price, the rest of the order leaves the book and executes as a stop. */
  stopLossPrice?: Decimal | null;
  /** The trigger price, for `stop` and `stopLimit`. */
  stopPrice?: Decimal | null;
  /** The instrument's symbol. */
  symbol: string;
  timeInForce?: Lasting | null;
  /** For a stop order, instead of a stop price: the stop follows the best price at a distance of this many hundredths of a percent. */
  trailingBasisPoints?: number | null;
  /** For a stop order, instead of a stop price: the stop follows the best price at a distance of this many ticks. */
  trailingTicks?: number | null;
}

/** A reversal. `code` and `reference` default to those of the original transfer. */
export interface NewReversal {
  /** A number for the client's own use. */
  code?: number | null;
  /** Client-defined key-value pairs, up to 1,024 bytes as JSON. They cannot be erased from the log. */
  metadata?: Record<string, unknown> | null;
  /** A client-defined reference: a UUID, 32 hexadecimal digits, or any text up to 128 bytes. */
  reference?: string | null;
  value_date?: Time | null;
}

/** A new status. */
export interface NewStatus {
  /** The account's new status. `closed` is final. */
  status: StatusName;
  /** The request's id, used as its idempotency key. */
  transaction_id: string;
}

/** A withdrawal to the customer's bank. */
export interface NewWithdrawal {
  /** The amount, as a decimal string. */
  amount: Decimal;
  /** The currency code. */
  currency: string;
  /** Your id for the withdrawal, used as its idempotency key. */
  id: string;
}

/** The provider's form for bank details. */
export interface Onboarding {
  /** A single-use link that expires after a few minutes. */
  url: string;
}

/** An account that was opened, now or before. */
export interface OpenedAccount {
  /** The account's name. */
  account: string;
  /** The balance in each currency that the account has ever held. */
  balances: Array<WalletBalance>;
  /** The current balance limits. */
  limits?: Array<BalanceLimits>;
  /** The current metadata, set by the account's owner. */
  metadata?: Record<string, unknown> | null;
  /** The cluster to which the account has moved, if any. Money still reserved here is in flight to it. */
  moved_to?: string | null;
  /** The account's number, as used by operators. */
  number: number;
  /** Whether transfers may currently overdraw the account. */
  overdraft: boolean;
  /** It was opened before. */
  repeated: boolean;
  /** A position in the log at which it exists. */
  seq: number;
  /** The account's current status. */
  status: StatusName;
}

/** An order's current state. */
export interface Order {
  /** The trading account's name or number. */
  account?: string | null;
  /** The average fill price. Null if nothing is filled. */
  averagePrice?: Decimal | null;
  cancelReason?: CancelReason | null;
  /** Present if a reduce-only order was cancelled because its position had become too small. */
  cancelText?: string | null;
  /** The client order id: the Idempotency-Key or `clientOrderId` sent with the order. */
  clientOrderId: string;
  /** When the order was accepted, in Unix milliseconds. */
  creationTime: number;
  /** When a `goodTillDate` order expires, in Unix milliseconds. */
  expireTime?: number | null;
  /** The cumulative filled quantity. */
  filledQuantity: Decimal;
  /** The order id assigned by the exchange. */
  id: string;
  /** The order type. */
  orderType: OrderType;
  /** Whether the order is post-only: rejected if it would match on entry. */
  postOnly: boolean;
  /** The order whose stop-loss this market order continues in an auction. Absent for other orders. */
  predecessorId?: string | null;
  /** The limit price, if any. */
  price?: Decimal | null;
  /** The total quantity, including the filled quantity. */
  quantity: Decimal;
  /** For an order in a contract: the order may only reduce the account's position, and reserves no money. A replace cannot change this. */
  reduceOnly?: boolean | null;
  /** The quantity still open. */
  remainingQuantity: Decimal;
  /** The self-trade prevention mode. */
  selfTradePrevention: SelfTradePrevention;
  /** Buy or sell. */
  side: Side;
  /** The order's status. */
  status: Status;
  /** The order's limit once its stop-loss has triggered. Without it, or with 0, the order executes at the market. */
  stopLossLimit?: Decimal | null;
  /** The stop-loss of a limit order: when a trade reaches this price, the rest of the order leaves the book and executes as a stop. */
  stopLossPrice?: Decimal | null;
  /** Whether the stop-loss has triggered. The order's price is then the limit at which it executes. */
  stopLossTriggered?: boolean | null;
  /** The trigger price of a stop order. For a trailing stop, it is the current one. */
  stopPrice?: Decimal | null;
  /** Only in the answer about this single order: the market order that has taken the rest to an auction, after the stop-loss has triggered. The fills and the status are then those of both orders together. */
  successorId?: string | null;
  /** The instrument's symbol. */
  symbol: string;
  /** The time in force. */
  timeInForce: TimeInForce;
  /** For a stop order, instead of a stop price: the stop follows the best price at a distance of this many hundredths of a percent. */
  trailingBasisPoints?: number | null;
  /** For a stop order, instead of a stop price: the stop follows the best price at a distance of this many ticks. */
  trailingTicks?: number | null;
  /** True while a stop order that has triggered is still open, as in an auction. Absent for other orders. */
  triggered?: boolean;
}

/** Which orders are listed. */
export type OrderFilter = "open" | "closed" | "all";

/** How an order is priced, and when it becomes active. */
export type OrderType = "market" | "limit" | "stop" | "stopLimit";

/** Orders. */
export interface Orders {
  /** The next page's cursor: pass it as `before`, or as `after` if you used that. Null on the last page. */
  next?: string | null;
  /** The orders. */
  orders: Array<Order>;
}

/** A deposit or a withdrawal. */
export interface Payment {
  /** The amount, as a decimal string. */
  amount: Decimal;
  /** The currency code. */
  currency: string;
  /** Your id for the deposit or withdrawal. */
  id: string;
  /** Why the payment failed or is delayed. */
  reason?: string | null;
  /** For a deposit: open, paid, failed. For a withdrawal: requested, pending, paid, refused, failed, returned. */
  status: string;
  /** The payment page of a deposit. */
  url?: string | null;
}

/** The phase of trading that an instrument is in. */
export type Phase = "closed" | "preOpen" | "openingAuction" | "continuous" | "closingAuction" | "halted";

/** An order that was placed or checked. */
export type PlacedOrPreview = Order | Preview;

/** Shares of one instrument. */
export interface Position {
  /** The quantity held, including reserved shares. Negative for a short position. */
  quantity: Decimal;
  /** The instrument's symbol. */
  symbol: string;
  /** The quantity reserved for open orders. */
  withheld: Decimal;
}

/** The payment that ended a position. */
export interface PositionSettlement {
  /** What the account received. */
  paid: Decimal;
  /** The final price. */
  price: Decimal;
  /** The quantity that the position had. */
  quantity: Decimal;
}

/** The side of a position in a question. */
export type PositionSide = "yes" | "no";

/** How much of a hold is transferred. */
export interface PostHold {
  /** The amount to post; the rest is released. Default: the full hold. */
  amount?: Decimal | null;
  /** The request's id, used as its idempotency key. In a batch or group without `hold_id`, it is the hold's id. */
  transaction_id?: string | null;
}

/** The hold that is posted. */
export interface PostOf {
  /** The amount to post; the rest is released. Default: the full hold. */
  amount?: Decimal | null;
  /** The id of the hold. */
  hold_id?: string | null;
  /** The request's id, used as its idempotency key. In a batch or group without `hold_id`, it is the hold's id. */
  transaction_id?: string | null;
}

/** A cross-cluster transfer that the destination has credited. */
export interface PostSentOf {
  /** The transfer's `credit_id` from `GET /v1/wallet/sent`. */
  credit_id: string;
}

/** Why a balance has changed. */
export type PostingType = "deposit" | "withdrawal" | "transfer" | "hold" | "post" | "void" | "expire" | "send" | "trade" | "fee" | "correction" | "settlement";

/** A change of an account's balance. */
export interface PostingView {
  /** Present if the books were closed at `value_date`: the start of the open period, at which the money counts. */
  counts_at?: number | null;
  /** Client-defined key-value pairs, visible only to the participant that sent the request. */
  metadata?: Record<string, unknown> | null;
  /** Id of the transfer that has reversed this one. */
  reversed_by?: string | null;
  /** Id of the transfer that this one reverses. */
  reverses?: string | null;
  /** The value date for the client's accounting, in Unix milliseconds. */
  value_date?: number | null;
  /** The account. */
  account: string;
  /** The amount: positive for a credit, negative for a debit or reservation. */
  amount: Decimal;
  /** The available balance after this posting. Absent for deposits, withdrawals and trades of numbered accounts. */
  available?: Decimal | null;
  /** The total balance after this posting. Present only where `available` is absent. */
  balance?: Decimal | null;
  /** A client-defined numeric code. */
  code?: number | null;
  /** The currency code. */
  currency: string;
  /** Id of the hold that ended. */
  hold_id?: string | null;
  /** The counterparty account, if any. For type `send`, it is in the other cluster. */
  other_account?: string | null;
  /** The client-defined reference, as text or in hexadecimal. */
  reference?: string | null;
  /** The position in the log. All postings of a transfer or a group have the same one. */
  seq: number;
  /** The contract of a settlement. */
  symbol?: string | null;
  /** The posting time, in Unix milliseconds. */
  time: number;
  /** The destination cluster of a cross-cluster transfer. */
  to_cluster?: string | null;
  /** The id of the trade that caused this posting. */
  trade_id?: string | null;
  /** Id of the request, if there was one. */
  transaction_id?: string | null;
  /** The reason for the balance change. */
  type: PostingType;
  /** The reserved balance after this posting. Absent for deposits, withdrawals and trades of numbered accounts. */
  withheld?: Decimal | null;
}

/** Changes of balances. */
export interface Postings {
  /** A token to send with a later `after`, to detect whether a restore has undone these postings. Absent in a single account's history. */
  history?: string | null;
  /** The cluster to which the account has moved, if any. Later postings are in that cluster. */
  moved_to?: string | null;
  /** The next page's cursor. Null on the last page. */
  next?: string | null;
  /** The changes. */
  postings: Array<PostingView>;
}

/** What a new order would do if it were placed now. */
export interface Preview {
  /** The average price of the estimated fills. */
  averagePrice?: Decimal | null;
  contract?: ContractPreview | null;
  /** The fee for the estimated fills. */
  fee: Decimal;
  /** The quantity that would fill immediately. */
  filledQuantity: Decimal;
  /** The unfilled quantity, which would stay open or be cancelled, depending on the time in force. */
  remainingQuantity: Decimal;
  /** The maximum funds needed: money including the fee for a buy or in a contract, shares or the base asset for a sell. */
  required: Decimal;
  /** The currency or symbol of `required`. */
  requiredAsset: string;
  /** The value of the estimated fills, excluding the fee. */
  value: Decimal;
  /** Human-readable warnings about the order. */
  warnings: Array<string>;
}

/** An error response in the problem details format of RFC 9457. */
export interface Problem {
  /** The machine-readable error code. */
  code: Code;
  /** What is wrong, and what to do about it. */
  detail: string;
  /** The field, parameter or header that caused the error, if any. */
  field?: string | null;
  /** The position of the failed operation in its group, starting at 1. */
  operation?: number | null;
  /** In the administration API, why the exchange rejected a command, such as `insufficientFunds`. */
  reason?: string | null;
  /** The HTTP status. */
  status: number;
}

/** The balance of an account after a request. */
export interface ResultingBalance {
  /** The account. */
  account: string;
  /** The amount available to spend. */
  available: Decimal;
  /** The reserved amount. Absent for the `to_account` of a transfer or post, where it does not change. */
  withheld?: Decimal | null;
}

/** The transfer that is reversed. */
export interface ReversalOf {
  /** A number for the client's own use. */
  code?: number | null;
  /** Client-defined key-value pairs, up to 1,024 bytes as JSON. They cannot be erased from the log. */
  metadata?: Record<string, unknown> | null;
  /** A client-defined reference: a UUID, 32 hexadecimal digits, or any text up to 128 bytes. */
  reference?: string | null;
  /** The id of the transfer to reverse. */
  transaction_id: string;
  value_date?: Time | null;
}

/** What happens if an incoming order would match another order of the same participant. */
export type SelfTradePrevention = "allow" | "cancelNewest" | "cancelOldest" | "cancelBoth" | "decrement";

/** The time of this server. */
export interface ServerTime {
  /** The server's time in ISO 8601 format. */
  iso: string;
  /** Milliseconds since the Unix epoch. */
  time: number;
}

/** Buy or sell. */
export type Side = "buy" | "sell";

/** The status of an order. */
export type Status = "new" | "partiallyFilled" | "filled" | "cancelled" | "rejected" | "expired";

/** What an account may do with its money. */
export type StatusName = "open" | "receive_only" | "frozen" | "closed";

/** An account and its new status. */
export interface StatusOf {
  /** The account. It belongs to the key's owner. */
  account: string;
  /** The account's new status. `closed` is final. */
  status: StatusName;
  /** The request's id, used as its idempotency key. */
  transaction_id: string;
}

/** The candle interval. A week starts on Monday, and `1M` is a month. */
export type Stretch = "1s" | "1m" | "5m" | "15m" | "1h" | "4h" | "1d" | "1w" | "1M";

/** A price band and its tick size. */
export interface TickBand {
  /** The lowest price of the band; 0 in the first one. */
  from: Decimal;
  /** The tick size: prices in this band are multiples of it. */
  tick: Decimal;
}

/** An instrument's market summary. */
export interface Ticker {
  /** The best ask's price and quantity. */
  ask?: Array<Decimal> | null;
  auction?: Auction | null;
  /** The best bid's price and quantity. */
  bid?: Array<Decimal> | null;
  /** The 24-hour price change: `last` minus `open`. */
  change?: Decimal | null;
  /** The 24-hour price change, as a percentage of `open`. */
  changePercent?: Decimal | null;
  /** The highest price of the last 24 hours. */
  high?: Decimal | null;
  /** The price of the last trade. */
  last?: Decimal | null;
  /** The lowest price of the last 24 hours. */
  low?: Decimal | null;
  /** The first price of the last 24 hours. The window advances every 5 minutes. */
  open?: Decimal | null;
  /** Only for a contract: the quantity of all long positions. */
  openInterest?: Decimal | null;
  /** The current trading phase. */
  phase: Phase;
  /** The instrument. */
  symbol: string;
  /** The time of this summary, in Unix milliseconds. */
  time: number;
  /** The quantity traded in the last 24 hours. */
  volume: Decimal;
}

/** Market summaries of instruments. */
export interface Tickers {
  /** The next page's cursor: pass it as `after`. Absent on the last page. */
  next?: string | null;
  /** One ticker for each instrument, or only for the requested symbol. */
  tickers: Array<Ticker>;
}

/** milliseconds since the Unix epoch. A string with a time of ISO 8601 is also accepted, or with a day in the time zone of the books */
export type Time = number | string;

/** An order's time in force. */
export type TimeInForce = "day" | "goodTillCancel" | "immediateOrCancel" | "fillOrKill" | "goodTillDate" | "atTheOpen" | "atTheClose";

/** A trade as published to all clients. */
export interface Trade {
  /** The trade id. Later trades have higher ids. */
  id: string;
  /** The trade price. */
  price: Decimal;
  /** The traded quantity. */
  quantity: Decimal;
  /** Whether the trade stands, was corrected or was busted. */
  state: TradeState;
  taker?: Side | null;
  /** The trade time, in Unix milliseconds. */
  time: number;
}

/** Whether a trade stands, was corrected or was busted. */
export type TradeState = "done" | "corrected" | "busted";

/** Trades. */
export interface Trades {
  /** The next page's cursor: pass it as `before`, or as `after` if you used that. Null on the last page. */
  next?: string | null;
  /** The trades. */
  trades: Array<Trade>;
}

/** The request's status. */
export type TransferStatus = "done" | "held" | "posted" | "voided" | "expired" | "refused" | "pending" | "success" | "failed";

/** A transfer. */
export interface TransferView {
  /** Present if the books were closed at `value_date`: the start of the open period, at which the money counts. */
  counts_at?: number | null;
  /** Client-defined key-value pairs, visible only to the participant that sent the request. */
  metadata?: Record<string, unknown> | null;
  /** Id of the transfer that has reversed this one. */
  reversed_by?: string | null;
  /** Id of the transfer that this one reverses. */
  reverses?: string | null;
  /** The value date for the client's accounting, in Unix milliseconds. */
  value_date?: number | null;
  /** A client-defined numeric code. */
  code?: number | null;
  /** The currency code. */
  currency?: string | null;
  /** The human-readable reason for a rejection. */
  detail?: string | null;
  /** When a hold expires, in milliseconds since the Unix epoch. */
  expires?: number | null;
  /** Id of the hold that this request has ended. */
  hold_id?: string | null;
  /** The transfer's legs. With two legs, the debit comes first. */
  legs: Array<LegView>;
  /** How much of a hold was transferred. */
  posted?: string | null;
  /** The client-defined reference, as text or in hexadecimal. */
  reference?: string | null;
  refusal?: Code | null;
  /** Id of the request that has posted or voided this hold. */
  resolved_by?: string | null;
  /** The transfer's log position (event sequence number). */
  seq: number;
  /** The request's status. */
  status: TransferStatus;
  /** When the transfer was requested, in Unix milliseconds. */
  time: number;
  /** The transfer's id. */
  transaction_id: string;
}

/** The release of a hold. */
export interface VoidHold {
  /** The request's id, used as its idempotency key. In a batch or group without `hold_id`, it is the hold's id. */
  transaction_id?: string | null;
}

/** The hold that is voided. */
export interface VoidOf {
  /** The id of the hold. */
  hold_id?: string | null;
  /** The request's id, used as its idempotency key. In a batch or group without `hold_id`, it is the hold's id. */
  transaction_id?: string | null;
}

/** An account of the ledger. */
export interface WalletAccount {
  /** The account's name. */
  account: string;
  /** The balance in each currency that the account has ever held. */
  balances: Array<WalletBalance>;
  /** The current balance limits. */
  limits?: Array<BalanceLimits>;
  /** The current metadata, set by the account's owner. */
  metadata?: Record<string, unknown> | null;
  /** The cluster to which the account has moved, if any. Money still reserved here is in flight to it. */
  moved_to?: string | null;
  /** The account's number, as used by operators. */
  number: number;
  /** Whether transfers may currently overdraw the account. */
  overdraft: boolean;
  /** The account's current status. */
  status: StatusName;
}

/** Accounts, the newest first. */
export interface WalletAccounts {
  /** The accounts. */
  accounts: Array<WalletAccount>;
  /** The next page's cursor: pass it as `before`. Null on the last page. */
  next?: string | null;
}

/** An account's money in one currency. */
export interface WalletBalance {
  /** The amount available to spend. */
  available: Decimal;
  /** Total credits. `credits` minus `debits` equals `available` plus `withheld`. */
  credits?: Decimal | null;
  /** The currency code. */
  currency: string;
  /** Total debits; holds count once posted. Absent for a trading account, and while the web node lacks the history to compute the total. */
  debits?: Decimal | null;
  /** The amount reserved for open orders and holds. */
  withheld: Decimal;
}

/** The sum in one currency. */
export interface WalletSum {
  /** The number of accounts whose balance is not zero. */
  accounts: number;
  /** The available and the reserved money together. */
  balance: Decimal;
  /** The currency. */
  currency: string;
}

/** Summed balances. */
export interface WalletSums {
  /** One for each currency that any of the accounts holds. */
  sums: Array<WalletSum>;
}

/** The body of a webhook. */
export interface Webhook {
  /** What has happened. */
  data: WebhookData;
  /** The log's time, in RFC 3339. */
  timestamp: string;
  /** What it reports. */
  type: WebhookType;
}

/** The body for a receiver with `batches = true`. */
export interface WebhookBatch {
  /** Consecutive messages, in the order of the log. */
  data: Array<BatchedWebhook>;
  /** The time of the last message, in RFC 3339. */
  timestamp: string;
  /** Always `wallet.batch`. */
  type: string;
}

/** What has happened at one position of the log. */
export interface WebhookData {
  /** The changes of accounts. Present only with the type `wallet.accounts`. */
  changes?: Array<AccountChange> | null;
  /** The name of the cluster. */
  cluster: string;
  /** The owner of the accounts. */
  participant: number;
  /** The postings. Empty unless the type is `wallet.postings`. */
  postings: Array<PostingView>;
  /** The position in the log. */
  seq: number;
}

/** What a webhook reports. */
export type WebhookType = "wallet.accounts" | "wallet.postings" | "wallet.history_removed";
