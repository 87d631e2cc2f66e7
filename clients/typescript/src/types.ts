// The types of the HTTP API. Written by clients/generate.py. Do not edit.

/** An exact decimal, as in "223.50". A `number` would round it. */
export type Decimal = string;

/** One account. */
export interface Account {
  /** Its money. */
  balances: Array<Balance>;
  /** Its name, or its number if it has none. */
  id: string;
  /** Its shares. */
  positions: Array<Position>;
}

/** What a request has said beyond its accounts and amounts. */
export interface Annotations {
  /** The caller's own strings. Only the participant that has sent the request sees them. */
  metadata?: Record<string, unknown> | null;
  /** Id of the transfer that has reversed this one. */
  reversed_by?: string | null;
  /** Id of the transfer that this one reverses. */
  reverses?: string | null;
  /** For when it counts in the caller's books, in milliseconds since the Unix epoch. */
  value_date?: number | null;
}

/** An auction as it would end now. */
export interface Auction {
  /** It ends at this time or at a random moment soon after, unless it is extended. */
  earliestEnd?: number | null;
  /** How much would stay unfilled of the orders that accept this price. */
  imbalanceQuantity: Decimal;
  imbalanceSide?: Side | null;
  /** How much would trade. */
  matchedQuantity: Decimal;
  /** The indicative price; null if nothing would trade. */
  price?: Decimal | null;
  reason?: CallReason | null;
}

/** Money in one currency. */
export interface Balance {
  /** What can be spent. */
  available: Decimal;
  /** Which one. */
  currency: string;
  /** What is reserved for open orders and holds. */
  withheld: Decimal;
}

/** The limits that the owner has set for a balance. */
export interface BalanceLimits {
  /** Which money. */
  currency: string;
  /** No transfer takes the whole balance above this. */
  max_balance?: Decimal | null;
  /** No payment takes the available money below this. */
  min_balance?: Decimal | null;
}

/** A transfer between two accounts. */
export interface BalanceTransfer {
  /** How much, above zero. */
  amount: Decimal;
  /** A number for the client's own use. */
  code?: number | null;
  /** Which money. */
  currency: string;
  /** The debit account. It belongs to the key's owner. */
  from_account: string;
  /** Strings for the client's own use, up to 1,024 bytes as JSON. They stay in the log and cannot be erased. Rules 6. */
  metadata?: Record<string, unknown> | null;
  /** For the client's own use: a UUID or 32 hexadecimal digits, or from rules 7 any text of up to 128 bytes. */
  reference?: string | null;
  /** The credit account. */
  to_account: string;
  /** The cluster that has it, if that is another one. */
  to_cluster?: string | null;
  /** The client's name for the request: up to 128 bytes. It is executed once. */
  transaction_id: string;
  /** Transfer what is available, if that is less. Not to another cluster. */
  up_to_available?: boolean | null;
  value_date?: Time | null;
}

/** What was traded in a stretch of time; stretches without a trade have none. */
export interface Bar {
  /** The last. */
  close: Decimal;
  /** The highest. */
  high: Decimal;
  /** The lowest. */
  low: Decimal;
  /** The first price. */
  open: Decimal;
  /** Where it begins. */
  time: number;
  /** How much was traded. */
  volume: Decimal;
}

/** Requests that are carried out together. */
export interface Batch {
  /** Those about the same order take effect in this order. Others do not wait for each other. */
  requests: Array<BatchRequest>;
}

/** One request: exactly one of its fields is there. */
export interface BatchRequest {
  cancel?: CancelOf | null;
  cancelAll?: CancelAllOf | null;
  cancelAllAfter?: CancelAllAfter | null;
  change?: ChangeOf | null;
  place?: NewOrder | null;
}

/** The answer to one request of a batch: its fields depend on the request. */
export interface BatchResult {
  /** When all open orders are cancelled, if a switch was turned on. */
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

/** A book by price. */
export interface Book {
  /** Prices and quantities, the best first. */
  asks: Array<Array<Decimal>>;
  /** Prices and quantities, the best first. */
  bids: Array<Array<Decimal>>;
  /** The last event that it takes into account: as in the channel of the book. */
  seq: number;
  /** Whose it is. */
  symbol: string;
}

/** Requests to the ledger. */
export interface Bulk {
  /** They are executed in this order, each by itself. */
  requests: Array<BulkRequest>;
}

/** One request: exactly one of its fields is there. */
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

/** Why a call ends by itself. */
export type CallReason = "volatilityInterruption" | "randomEnd" | "priceExtension" | "marketOrderExtension";

/** A dead man's switch. */
export interface CancelAllAfter {
  /** Milliseconds until all open orders are cancelled, unless this request comes again. 0 turns the switch off. */
  timeout: number;
}

/** Which open orders are cancelled. */
export interface CancelAllOf {
  /** The name of this change: it is done once. */
  idempotencyKey?: string | null;
  /** Only those of this symbol. */
  symbol?: string | null;
}

/** The cancel of an order. It has an `id` or a `clientOrderId`. */
export interface CancelOf {
  /** The client's id of the order. */
  clientOrderId?: string | null;
  /** The order's id. */
  id?: string | null;
  /** The name of this cancel: it is done once. */
  idempotencyKey?: string | null;
}

/** How many orders were cancelled. */
export interface CancelledAll {
  /** Their number. */
  cancelled: number;
}

/** Candles, the oldest first. */
export interface Candles {
  /** The candles. */
  candles: Array<Bar>;
}

/** What is to be changed of an order. At least one field is there. */
export interface Change {
  /** The new limit. */
  price?: Decimal | null;
  /** The new quantity, what is filled included. */
  quantity?: Decimal | null;
  /** The new stop price. */
  stopPrice?: Decimal | null;
}

/** The change of an order. It has an `id` or a `clientOrderId`. */
export interface ChangeOf {
  /** The client's id of the order. */
  clientOrderId?: string | null;
  /** The order's id. */
  id?: string | null;
  /** The name of this change: it is done once. */
  idempotencyKey?: string | null;
  /** The new limit. */
  price?: Decimal | null;
  /** The new quantity, what is filled included. */
  quantity?: Decimal | null;
  /** The new stop price. */
  stopPrice?: Decimal | null;
}

/** What is wrong, for programs. A code keeps its meaning; new ones may come. */
export type Code = "malformedRequest" | "missingField" | "repeatedField" | "unknownField" | "invalidField" | "invalidTime" | "notFound" | "methodNotAllowed" | "requestTimeout" | "bodyTooLarge" | "headTooLarge" | "unauthorized" | "tooManyRequests" | "requestInProgress" | "idempotencyKeyReused" | "tradingDayEnded" | "notCurrent" | "exchangeUnreachable" | "exchangeBusy" | "outcomeUnknown" | "historyUnavailable" | "historyRemoved" | "historyLost" | "nothingToDo" | "unknownSymbol" | "unknownOrder" | "orderFinished" | "orderChanged" | "unsupportedOrder" | "tradingPhase" | "zeroQuantity" | "offLot" | "quantityTooLarge" | "quantityBelowFilled" | "priceNotPositive" | "offTick" | "priceTooLarge" | "outsideBands" | "outsideCollar" | "wouldMatch" | "invalidStopPrice" | "invalidDisplayQuantity" | "insufficientFunds" | "insufficientShares" | "orderQuantityLimit" | "orderValueLimit" | "positionLimit" | "dayVolumeLimit" | "openOrdersLimit" | "notPermitted" | "notVerified" | "tradingStopped" | "unknownAccount" | "accountExists" | "accountStatus" | "accountMoved" | "unknownCurrency" | "unknownCluster" | "tooManyDecimals" | "unbalanced" | "unknownTransfer" | "holdFinished" | "transactionIdReused" | "accountInUse" | "maxBalanceExceeded" | "creditNotPermitted" | "statusSetByOperator" | "transitAccount" | "reservedName" | "linkChanged" | "invalidGroup" | "groupFailed" | "notReversible" | "alreadyReversed" | "rejected";

/** The state of a dead man's switch. */
export interface Countdown {
  /** When all open orders are cancelled; null if the switch is off. */
  cancelTime?: number | null;
}

/** A request that was executed, now or before. */
export interface Executed {
  /** Why it has failed. */
  Detail?: string | null;
  /** `success`; for another cluster also `pending`, and `failed` if it has rejected the money. A rejection here has another HTTP status, and a `code`. */
  Status: string;
  /** The id of the request. For a post or void without a `transaction_id` of its own: that of the hold. */
  Transaction_id: string;
  /** What was moved or reserved. Of legs: the sum that was received. */
  amount?: Decimal | null;
  /** The balances right after it, of the accounts of the key's owner that it has changed. */
  balances?: Array<ResultingBalance>;
  /** The currency of `amount` and `balances`. */
  currency?: string | null;
  /** It was executed before, and not again. */
  repeated: boolean;
  /** The position in the log from which reads show its effect. */
  seq: number;
}

/** A group that was executed, now or before. */
export interface ExecutedGroup {
  /** It was executed before, and not again. */
  repeated: boolean;
  /** One for each operation. */
  results: Array<Executed>;
  /** The position in the log from which reads show all its effects. Before it they show none. */
  seq: number;
}

/** Executions. */
export interface Executions {
  /** One for each side of a trade that is this key's, or its participant's. */
  executions: Array<Fill>;
  /** Where the next page begins (`before`, or `after` if the request had that); absent on the last one. */
  next?: string | null;
}

/** The fees of the participants in one tier, as shares of a trade's value. */
export interface FeeTier {
  /** Of an order that rested; below zero for a rebate, which is never more than the taker's fee in the same trade. */
  makerFee: Decimal;
  /** Of an order that was filled on entry or in an auction. */
  takerFee: Decimal;
}

/** One side of a trade, as its owner sees it. */
export interface Fill {
  /** The fee that was paid, in the money of the instrument. */
  fee?: Decimal | null;
  /** The trade; the other side has the same. */
  id: string;
  /** Whether the order was resting when it was filled; absent in auctions. */
  maker?: boolean | null;
  /** The order that was filled. */
  orderId: string;
  orderType?: OrderType | null;
  /** At which price. */
  price: Decimal;
  /** How much. */
  quantity: Decimal;
  /** Buy or sell. */
  side: Side;
  /** What became of it. */
  state: TradeState;
  /** What was traded. */
  symbol: string;
  /** When. */
  time: number;
}

/** The form of a list. */
export type Format = "json" | "csv";

/** What a customer can do. */
export interface Funding {
  /** The account that gets deposits and pays withdrawals. */
  account: string;
  /** The customer has given the provider its bank details. */
  canWithdraw: boolean;
}

/** Operations that are executed all or not at all. */
export interface Group {
  /** In this order. Each sees the effects of those before it. */
  operations: Array<GroupOperation>;
}

/** One operation: exactly one of its fields is there. */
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

/** What the owner of a key has. */
export interface Holdings {
  /** Those that have a number or have traded. Orders that name no account are for the first one. */
  accounts: Array<Account>;
  /** The owner's tier in the `feeTiers` of every instrument. */
  feeTier: number;
}

/** Open holds, the newest first. */
export interface Holds {
  /** The holds. */
  holds: Array<TransferView>;
  /** Where the next page begins (`before`); absent on the last one. */
  next?: string | null;
}

/** An API key. */
export interface Key {
  /** When it expires, if it does. */
  expireTime?: number | null;
  /** Its number. */
  id: string;
  /** It was revoked. */
  revoked: boolean;
  /** What it may do: read, trade, transfer, withdraw, manage, keys. */
  scopes: Array<string>;
  /** Only in the answer that creates it: what its owner sends. It is stored nowhere. */
  token?: string | null;
}

/** The API keys of a participant. */
export interface Keys {
  /** The oldest first. Keys in a web node's file are not among them. */
  keys: Array<Key>;
  /** The `id` of the key that asks. */
  own: string;
}

/** A participant's own kill switch. */
export interface KillSwitch {
  /** True cancels all its orders and rejects new ones. False allows them again. */
  on: boolean;
}

/** How long an order stays that is entered here. */
export type Lasting = "day" | "goodTillCancel" | "immediateOrCancel" | "fillOrKill" | "goodTillDate" | "atTheOpen" | "atTheClose";

/** One account's part. */
export interface Leg {
  /** The account. Those that pay belong to the key's owner. */
  account: string;
  /** What it receives; below zero: what it pays. */
  amount: Decimal;
}

/** One account's part of a transfer. */
export interface LegView {
  /** The account. */
  account: string;
  /** What it receives; below zero: what it pays. */
  amount: Decimal;
  /** Its cluster, if that is another one. */
  cluster?: string | null;
}

/** A transfer between several accounts at once. */
export interface LegsTransfer {
  /** A number for the client's own use. */
  code?: number | null;
  /** Which money. */
  currency: string;
  /** What each account receives. The amounts add up to zero. */
  legs: Array<Leg>;
  /** Strings for the client's own use, up to 1,024 bytes as JSON. They stay in the log and cannot be erased. Rules 6. */
  metadata?: Record<string, unknown> | null;
  /** For the client's own use: a UUID or 32 hexadecimal digits, or from rules 7 any text of up to 128 bytes. */
  reference?: string | null;
  /** The client's name for the request. It is executed once. */
  transaction_id: string;
  value_date?: Time | null;
}

/** An account and its new limits. */
export interface LimitsOf {
  /** The account. It belongs to the key's owner. */
  account: string;
  /** The currency whose limits are replaced. */
  currency: string;
  /** No transfer takes the balance above this, holds in both directions included. No limit without this field. */
  max_balance?: Decimal | null;
  /** No payment takes the available balance below this; below zero it is a credit limit. Zero without this field. */
  min_balance?: Decimal | null;
  /** The client's name for the request. It is executed once. */
  transaction_id?: string | null;
}

/** What can be traded. */
export interface Listing {
  /** The asset that a buyer receives; absent if it receives shares. */
  base?: string | null;
  /** The currency that it is paid in, if it is here. */
  currency?: string | null;
  /** It has no orders, and stays closed. */
  delisted: boolean;
  /** The fees by tier, from 0 on. Participants in a higher tier pay those of the last one. */
  feeTiers: Array<FeeTier>;
  /** The highest price at which a new order can buy now, if there is such a limit. */
  highestPrice?: Decimal | null;
  /** The price of its last trade. */
  lastPrice?: Decimal | null;
  /** Quantities are multiples of this. */
  lot: Decimal;
  /** The lowest price at which a new order can sell now, if there is such a limit. */
  lowestPrice?: Decimal | null;
  /** The fee of an order that rested before it was filled, as a share of the trade's value. */
  makerFee: Decimal;
  /** The lowest value of an order, if there is such a limit. */
  minimumValue?: Decimal | null;
  /** The phase of trading that it is in. */
  phase: Phase;
  /** Digits after the decimal point of its prices. */
  priceDecimals: number;
  /** Digits after the decimal point of its quantities. */
  quantityDecimals: number;
  /** Its symbol. */
  symbol: string;
  /** The fee of an order that was filled on entry or in an auction, as a share of the trade's value. */
  takerFee: Decimal;
  /** Whether it is there to try things out. */
  test: boolean;
  /** Prices are multiples of this, in the first band of `ticks`. */
  tick: Decimal;
  /** The tick table, by price. */
  ticks: Array<TickBand>;
}

/** Everything that can be traded. */
export interface Listings {
  /** In the order in which they were defined. */
  instruments: Array<Listing>;
}

/** An account and its new metadata. */
export interface MetadataOf {
  /** The account. It belongs to the key's owner. */
  account: string;
  /** Strings for the client's own use, up to 1,024 bytes as JSON. They stay in the log and cannot be erased. */
  metadata: Record<string, unknown>;
  /** The client's name for the request. It is executed once. */
  transaction_id?: string | null;
}

/** A change of an account's money or shares. */
export interface Movement {
  /** The account. */
  account: string;
  /** How much more there is; below zero if there is less. */
  amount: Decimal;
  /** The currency, or the symbol of the shares. */
  asset: string;
  /** What there is afterwards, what is reserved included. */
  balance: Decimal;
  /** Its number; later ones have higher numbers. */
  id: string;
  /** When. */
  time: number;
  /** The trade, if one was the reason. */
  tradeId?: string | null;
  /** Why. */
  type: MovementType;
}

/** Why money or shares of an account changed. */
export type MovementType = "deposit" | "withdrawal" | "trade" | "fee" | "correction" | "transfer";

/** Changes of money and shares. */
export interface Movements {
  /** The changes. */
  movements: Array<Movement>;
  /** Where the next page begins (`before`, or `after` if the request had that); absent on the last one. */
  next?: string | null;
}

/** A new account. */
export interface NewAccount {
  /** Its name: up to 128 bytes. Digits alone are no name. */
  account: string;
  /** Strings for the client's own use, up to 1,024 bytes as JSON. They stay in the log and cannot be erased. Rules 6. */
  metadata?: Record<string, unknown> | null;
  /** The client's name for the request. It is executed once. */
  transaction_id?: string | null;
}

/** A deposit by card. */
export interface NewDeposit {
  /** How much. */
  amount: Decimal;
  /** Which money. */
  currency: string;
  /** Your id of it, under which it counts once. */
  id: string;
  /** Where the browser goes after the payment. */
  returnUrl?: string | null;
}

/** Money to reserve for a transfer. */
export interface NewHold {
  /** How much, above zero. */
  amount: Decimal;
  /** A number for the client's own use. */
  code?: number | null;
  /** Which money. */
  currency: string;
  /** The debit account. It belongs to the key's owner. */
  from_account: string;
  /** Strings for the client's own use, up to 1,024 bytes as JSON. They stay in the log and cannot be erased. Rules 6. */
  metadata?: Record<string, unknown> | null;
  /** For the client's own use: a UUID or 32 hexadecimal digits, or from rules 7 any text of up to 128 bytes. */
  reference?: string | null;
  /** Seconds after which the money is released; never without it. */
  timeout?: number | null;
  /** The credit account. */
  to_account: string;
  /** The client's name for the request. It is executed once. */
  transaction_id: string;
  /** Reserve what is available, if that is less. */
  up_to_available?: boolean | null;
  value_date?: Time | null;
}

/** A new API key. */
export interface NewKey {
  expireTime?: Time | null;
  /** What it may do: some of the scopes of the key that creates it. */
  scopes: Array<string>;
}

/** New limits of a balance. */
export interface NewLimits {
  /** The currency whose limits are replaced. */
  currency: string;
  /** No transfer takes the balance above this, holds in both directions included. No limit without this field. */
  max_balance?: Decimal | null;
  /** No payment takes the available balance below this; below zero it is a credit limit. Zero without this field. */
  min_balance?: Decimal | null;
  /** The client's name for the request. It is executed once. */
  transaction_id?: string | null;
}

/** Metadata that replaces all earlier metadata. */
export interface NewMetadata {
  /** Strings for the client's own use, up to 1,024 bytes as JSON. They stay in the log and cannot be erased. */
  metadata: Record<string, unknown>;
  /** The client's name for the request. It is executed once. */
  transaction_id?: string | null;
}

/** A request for the provider's form. */
export interface NewOnboarding {
  /** Where the browser goes afterwards. */
  returnUrl: string;
}

/** A new order. */
export interface NewOrder {
  /** The account that trades, by its name or number; the first one of `GET /v1/account` if it is left out. */
  account?: string | null;
  /** For how much money, without the fee: the order gets the largest quantity in whole lots that this pays for. */
  amount?: Decimal | null;
  /** The client's id of the order, and its Idempotency-Key if there is no such header. */
  clientOrderId?: string | null;
  /** Show only so much of it at a time. */
  displayQuantity?: Decimal | null;
  /** Check the order and estimate what it costs, and place nothing. */
  dryRun?: boolean | null;
  expireTime?: Time | null;
  orderType?: OrderType | null;
  /** Reject it rather than have it match on entry. */
  postOnly?: boolean | null;
  /** The limit, for `limit` and `stopLimit`. */
  price?: Decimal | null;
  /** How much. An order has this or `amount`. */
  quantity?: Decimal | null;
  selfTradePrevention?: SelfTradePrevention | null;
  /** Buy or sell. */
  side: Side;
  /** The price that makes it active, for `stop` and `stopLimit`. */
  stopPrice?: Decimal | null;
  /** What to trade. */
  symbol: string;
  timeInForce?: Lasting | null;
}

/** A reversal. Without `code` or `reference` it has that of the original. */
export interface NewReversal {
  /** A number for the client's own use. */
  code?: number | null;
  /** Strings for the client's own use, up to 1,024 bytes as JSON. They stay in the log and cannot be erased. Rules 6. */
  metadata?: Record<string, unknown> | null;
  /** For the client's own use: a UUID or 32 hexadecimal digits, or from rules 7 any text of up to 128 bytes. */
  reference?: string | null;
  value_date?: Time | null;
}

/** A new status. */
export interface NewStatus {
  /** What it may do from now on. `closed` is final. */
  status: StatusName;
  /** The client's name for the request. It is executed once. */
  transaction_id?: string | null;
}

/** A withdrawal to the customer's bank. */
export interface NewWithdrawal {
  /** How much. */
  amount: Decimal;
  /** Which money. */
  currency: string;
  /** Your id of it, under which it counts once. */
  id: string;
}

/** The provider's form for bank details. */
export interface Onboarding {
  /** It works once, and for a few minutes. */
  url: string;
}

/** An account that was opened, now or before. */
export interface OpenedAccount {
  /** Its name. */
  account: string;
  /** Its money, by currency. There is no entry for a currency that it never had. */
  balances: Array<WalletBalance>;
  /** The limits of its balances, at present. */
  limits?: Array<BalanceLimits>;
  /** The owner's own strings, at present. */
  metadata?: Record<string, unknown> | null;
  /** The cluster where it is now, if it has moved. What is reserved here is in flight to it. */
  moved_to?: string | null;
  /** Its number, by which operators know it. */
  number: number;
  /** Whether transfers may take it below zero, at present. */
  overdraft: boolean;
  /** It was opened before. */
  repeated: boolean;
  /** A position in the log at which it exists. */
  seq: number;
  /** What it may do with its money, at present. */
  status: StatusName;
}

/** An order as it stands. */
export interface Order {
  /** The account that trades, by its name or number. */
  account?: string | null;
  /** What its fills cost on average. */
  averagePrice?: Decimal | null;
  /** The client's name for it: its Idempotency-Key or `clientOrderId`, as it was sent. */
  clientOrderId: string;
  /** When it was taken. */
  creationTime: number;
  /** When it expires, if it is `goodTillDate`. */
  expireTime?: number | null;
  /** How much of it is filled. */
  filledQuantity: Decimal;
  /** The exchange's name for it. */
  id: string;
  /** How it is priced. */
  orderType: OrderType;
  /** Whether it was to be rejected rather than match on entry. */
  postOnly: boolean;
  /** Its limit, if it has one. */
  price?: Decimal | null;
  /** How much, what is filled included. */
  quantity: Decimal;
  /** How much of it is still open. */
  remainingQuantity: Decimal;
  /** What happens if it would match another order of its participant. */
  selfTradePrevention: SelfTradePrevention;
  /** Buy or sell. */
  side: Side;
  /** Its status. */
  status: Status;
  /** The price that makes it active, if it is a stop. */
  stopPrice?: Decimal | null;
  /** What it trades. */
  symbol: string;
  /** How long it stays. */
  timeInForce: TimeInForce;
}

/** Which orders are listed. */
export type OrderFilter = "open" | "closed" | "all";

/** How an order is priced, and when it becomes active. */
export type OrderType = "market" | "limit" | "stop" | "stopLimit";

/** Orders. */
export interface Orders {
  /** Where the next page begins (`before`, or `after` if the request had that); absent on the last one. */
  next?: string | null;
  /** The orders. */
  orders: Array<Order>;
}

/** A deposit or a withdrawal. */
export interface Payment {
  /** How much. */
  amount: Decimal;
  /** Which money. */
  currency: string;
  /** Your id of it. */
  id: string;
  /** Why it has failed, or is delayed. */
  reason?: string | null;
  /** Of a deposit: open, paid, failed. Of a withdrawal: requested, pending, paid, refused, failed, returned. */
  status: string;
  /** Where a deposit is paid. */
  url?: string | null;
}

/** The phase of trading that an instrument is in. */
export type Phase = "closed" | "preOpen" | "openingAuction" | "continuous" | "closingAuction" | "halted";

/** An order that was placed or checked. */
export type PlacedOrPreview = Order | Preview;

/** Shares of one instrument. */
export interface Position {
  /** How many there are, what is reserved included; below zero if more was sold than there was. */
  quantity: Decimal;
  /** Which one. */
  symbol: string;
  /** What is reserved for open orders. */
  withheld: Decimal;
}

/** How much of a hold is transferred. */
export interface PostHold {
  /** The amount; all of it without this field. The rest is released. */
  amount?: Decimal | null;
  /** The client's name for the request. It is executed once. */
  transaction_id?: string | null;
}

/** The hold that is posted. */
export interface PostOf {
  /** The amount; all of it without this field. The rest is released. */
  amount?: Decimal | null;
  /** The id of the hold. */
  hold_id?: string | null;
  /** With `hold_id`: the client's name for this request. Without it: the id of the hold. */
  transaction_id?: string | null;
}

/** The money that has arrived. */
export interface PostSentOf {
  /** Of `GET /v1/wallet/sent`. */
  credit_id: string;
}

/** Why a balance has changed. */
export type PostingType = "deposit" | "withdrawal" | "transfer" | "hold" | "post" | "void" | "expire" | "send" | "trade" | "fee" | "correction";

/** A change of an account's balance. */
export interface PostingView {
  /** The caller's own strings. Only the participant that has sent the request sees them. */
  metadata?: Record<string, unknown> | null;
  /** Id of the transfer that has reversed this one. */
  reversed_by?: string | null;
  /** Id of the transfer that this one reverses. */
  reverses?: string | null;
  /** For when it counts in the caller's books, in milliseconds since the Unix epoch. */
  value_date?: number | null;
  /** The account. */
  account: string;
  /** What the account has received; below zero: what it has paid, or what was reserved. */
  amount: Decimal;
  /** What can be spent afterwards. Absent in what only `include=all` adds. */
  available?: Decimal | null;
  /** There only: both together. */
  balance?: Decimal | null;
  /** The caller's own number. */
  code?: number | null;
  /** Which money. */
  currency: string;
  /** Id of the hold that ended. */
  hold_id?: string | null;
  /** The account on the other side, if there is one. Of type `send`: the one in the other cluster. */
  other_account?: string | null;
  /** The caller's own text, or its bytes in hexadecimal digits. */
  reference?: string | null;
  /** The position in the log. All postings of a transfer or a group have the same one. */
  seq: number;
  /** When, in milliseconds since the Unix epoch. */
  time: number;
  /** The cluster that is to receive the money, if it is another one. */
  to_cluster?: string | null;
  /** The trade that has caused it. */
  trade_id?: string | null;
  /** Id of the request, if there was one. */
  transaction_id?: string | null;
  /** Why. */
  type: PostingType;
  /** What is reserved afterwards. Absent there too. */
  withheld?: Decimal | null;
}

/** Changes of balances. */
export interface Postings {
  /** Pass it with a later `after`, to be told if a restore has undone these postings. Absent in the history of one account. */
  history?: string | null;
  /** The cluster where the account is now, if it has moved. Its later changes are there. */
  moved_to?: string | null;
  /** Where the next page begins; absent on the last one. */
  next?: string | null;
  /** The changes. */
  postings: Array<PostingView>;
}

/** What a new order would do if it were placed now. */
export interface Preview {
  /** The average price of these fills. */
  averagePrice?: Decimal | null;
  /** The fee of these fills. */
  fee: Decimal;
  /** How much would be filled at once. */
  filledQuantity: Decimal;
  /** How much would remain: it rests or waits, or is cancelled if the order does not stay. */
  remainingQuantity: Decimal;
  /** What the account needs at most: money for a purchase with its fee, shares or the base asset for a sale. */
  required: Decimal;
  /** The currency or symbol of `required`. */
  requiredAsset: string;
  /** The value of these fills, without the fee. */
  value: Decimal;
  /** What is unusual about the order, for people. */
  warnings: Array<string>;
}

/** Why a request was not done, as RFC 9457 has it. */
export interface Problem {
  /** What is wrong, for programs. */
  code: Code;
  /** What is wrong, and what to do about it. */
  detail: string;
  /** The field, parameter or header that is wrong, if it is one. */
  field?: string | null;
  /** The operation of a group that is wrong, from 1. */
  operation?: number | null;
  /** The HTTP status. */
  status: number;
}

/** The balance of an account after a request. */
export interface ResultingBalance {
  /** The account. */
  account: string;
  /** What can be spent. */
  available: Decimal;
  /** What is reserved. Absent for the `to_account` of a transfer or post, where it does not change. */
  withheld?: Decimal | null;
}

/** The transfer that is reversed. */
export interface ReversalOf {
  /** A number for the client's own use. */
  code?: number | null;
  /** Strings for the client's own use, up to 1,024 bytes as JSON. They stay in the log and cannot be erased. Rules 6. */
  metadata?: Record<string, unknown> | null;
  /** For the client's own use: a UUID or 32 hexadecimal digits, or from rules 7 any text of up to 128 bytes. */
  reference?: string | null;
  /** The id of the original. */
  transaction_id: string;
  value_date?: Time | null;
}

/** What happens if an incoming order would match another order of the same participant. */
export type SelfTradePrevention = "allow" | "cancelNewest" | "cancelOldest" | "cancelBoth" | "decrement";

/** The time of this server. */
export interface ServerTime {
  /** The same as an ISO 8601 string. */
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
  /** What it may do from now on. `closed` is final. */
  status: StatusName;
  /** The client's name for the request. It is executed once. */
  transaction_id?: string | null;
}

/** How long a candle is. */
export type Stretch = "1s" | "1m" | "5m" | "15m" | "1h" | "4h" | "1d" | "1w" | "1M";

/** The tick of the prices from one on. */
export interface TickBand {
  /** The lowest price of the band; 0 in the first one. */
  from: Decimal;
  /** Its prices are multiples of this. */
  tick: Decimal;
}

/** An instrument at a glance. */
export interface Ticker {
  /** The best price and quantity of the sellers. */
  ask?: Array<Decimal> | null;
  auction?: Auction | null;
  /** The best price and quantity of the buyers. */
  bid?: Array<Decimal> | null;
  /** The last price less the first one. */
  change?: Decimal | null;
  /** The same in percent of the first one. */
  changePercent?: Decimal | null;
  /** The highest price of the last 24 hours. */
  high?: Decimal | null;
  /** The price of the last trade. */
  last?: Decimal | null;
  /** The lowest price of the last 24 hours. */
  low?: Decimal | null;
  /** The first price of the last 24 hours, which are counted in steps of 5 minutes. */
  open?: Decimal | null;
  /** The phase of trading that it is in. */
  phase: Phase;
  /** The instrument. */
  symbol: string;
  /** When it was so. */
  time: number;
  /** How much was traded in the last 24 hours. */
  volume: Decimal;
}

/** Instruments at a glance. */
export interface Tickers {
  /** One for each instrument, or the one that was asked for. */
  tickers: Array<Ticker>;
}

/** milliseconds since the Unix epoch, or a time of ISO 8601 */
export type Time = number | string;

/** How long an order stays. */
export type TimeInForce = "day" | "goodTillCancel" | "immediateOrCancel" | "fillOrKill" | "goodTillDate" | "atTheOpen" | "atTheClose";

/** A trade as published to all clients. */
export interface Trade {
  /** Its number; later ones have higher numbers. */
  id: string;
  /** At which price. */
  price: Decimal;
  /** How much. */
  quantity: Decimal;
  /** What became of it. */
  state: TradeState;
  taker?: Side | null;
  /** When. */
  time: number;
}

/** What became of a trade. */
export type TradeState = "done" | "corrected" | "busted";

/** Trades. */
export interface Trades {
  /** Where the next page begins (`before`, or `after` if the request had that); absent on the last one. */
  next?: string | null;
  /** The trades. */
  trades: Array<Trade>;
}

/** What became of a request. */
export type TransferStatus = "done" | "held" | "posted" | "voided" | "expired" | "refused" | "pending" | "success" | "failed";

/** A transfer. */
export interface TransferView {
  /** The caller's own strings. Only the participant that has sent the request sees them. */
  metadata?: Record<string, unknown> | null;
  /** Id of the transfer that has reversed this one. */
  reversed_by?: string | null;
  /** Id of the transfer that this one reverses. */
  reverses?: string | null;
  /** For when it counts in the caller's books, in milliseconds since the Unix epoch. */
  value_date?: number | null;
  /** The caller's own number. */
  code?: number | null;
  /** Which money. */
  currency?: string | null;
  /** The same for people. */
  detail?: string | null;
  /** When a hold expires, in milliseconds since the Unix epoch. */
  expires?: number | null;
  /** Id of the hold that this request has ended. */
  hold_id?: string | null;
  /** The accounts, those that pay first if there are two. */
  legs: Array<LegView>;
  /** How much of a hold was transferred. */
  posted?: string | null;
  /** The caller's own text, or its bytes in hexadecimal digits. */
  reference?: string | null;
  refusal?: Code | null;
  /** Id of the request that has posted or voided this hold. */
  resolved_by?: string | null;
  /** The position in the log: the number of the event. */
  seq: number;
  /** What became of it. */
  status: TransferStatus;
  /** When it was requested, in milliseconds since the Unix epoch. */
  time: number;
  /** Its id. */
  transaction_id: string;
}

/** The release of a hold. */
export interface VoidHold {
  /** The client's name for the request. It is executed once. */
  transaction_id?: string | null;
}

/** The hold that is voided. */
export interface VoidOf {
  /** The id of the hold. */
  hold_id?: string | null;
  /** With `hold_id`: the client's name for this request. Without it: the id of the hold. */
  transaction_id?: string | null;
}

/** An account of the ledger. */
export interface WalletAccount {
  /** Its name. */
  account: string;
  /** Its money, by currency. There is no entry for a currency that it never had. */
  balances: Array<WalletBalance>;
  /** The limits of its balances, at present. */
  limits?: Array<BalanceLimits>;
  /** The owner's own strings, at present. */
  metadata?: Record<string, unknown> | null;
  /** The cluster where it is now, if it has moved. What is reserved here is in flight to it. */
  moved_to?: string | null;
  /** Its number, by which operators know it. */
  number: number;
  /** Whether transfers may take it below zero, at present. */
  overdraft: boolean;
  /** What it may do with its money, at present. */
  status: StatusName;
}

/** Accounts, the newest first. */
export interface WalletAccounts {
  /** The accounts. */
  accounts: Array<WalletAccount>;
  /** Where the next page begins (`before`); absent on the last one. */
  next?: string | null;
}

/** An account's money in one currency. */
export interface WalletBalance {
  /** What can be spent. */
  available: Decimal;
  /** All that it has received. `credits` minus `debits` is `available` plus `withheld`. */
  credits?: Decimal | null;
  /** Which one. */
  currency: string;
  /** All that it has paid; holds count once they are posted. Absent for an account that trades, and while the web node lacks the history to compute it. */
  debits?: Decimal | null;
  /** What is reserved for open orders and holds. */
  withheld: Decimal;
}
