// The types of the administration API for contracts. Written by clients/generate.py. Do not edit.

/** An exact decimal, as in "223.50". A `number` would round it. */
export type Decimal = string;

/** Adds a dated clarification to the rules. It cannot be changed. */
export interface ClarifyContract {
  /** The event, for all of its outcomes. */
  event?: string | null;
  /** The reason for the audit trail, in ASCII. */
  reason: string;
  /** The contract, unless `event` is given. */
  symbol?: string | null;
  /** The clarification, in up to 2,000 bytes. */
  text: string;
}

/** A machine-readable error code. Existing codes keep their meaning; new codes may be added. */
export type Code = "malformedRequest" | "missingField" | "repeatedField" | "unknownField" | "invalidField" | "invalidTime" | "notFound" | "methodNotAllowed" | "requestTimeout" | "bodyTooLarge" | "headTooLarge" | "unauthorized" | "tooManyRequests" | "requestInProgress" | "idempotencyKeyReused" | "tradingDayEnded" | "notCurrent" | "exchangeUnreachable" | "exchangeBusy" | "orderTooOld" | "outcomeUnknown" | "historyUnavailable" | "historyRemoved" | "historyLost" | "nothingToDo" | "unknownSymbol" | "unknownOrder" | "orderFinished" | "orderChanged" | "unsupportedOrder" | "tradingPhase" | "zeroQuantity" | "offLot" | "quantityTooLarge" | "quantityBelowFilled" | "priceNotPositive" | "offTick" | "priceTooLarge" | "outsideBands" | "outsideCollar" | "wouldMatch" | "invalidStopPrice" | "stopPriceReached" | "invalidDisplayQuantity" | "insufficientFunds" | "insufficientShares" | "orderQuantityLimit" | "orderValueLimit" | "positionLimit" | "dayVolumeLimit" | "openOrdersLimit" | "notPermitted" | "notVerified" | "tradingStopped" | "unknownAccount" | "accountExists" | "accountStatus" | "accountMoved" | "unknownCurrency" | "unknownCluster" | "tooManyDecimals" | "unbalanced" | "unknownTransfer" | "holdFinished" | "transactionIdReused" | "accountInUse" | "maxBalanceExceeded" | "booksClosed" | "creditNotPermitted" | "statusSetByOperator" | "transitAccount" | "reservedName" | "linkChanged" | "invalidGroup" | "groupFailed" | "notReversible" | "alreadyReversed" | "rejected";

/** Lists a contract, which anyone may sell first and which ends in a payment between 0 and its cap. */
export interface ContractListing {
  /** The highest final price, such as "1". */
  cap: string;
  /** The category in the catalogue. */
  category?: string | null;
  /** The asset in which it is paid. */
  currency: string;
  /** The question, or the name of the outcome, in one line. It never changes. */
  description: string;
  /** An event that still trades, to which this adds an outcome. It needs the event's currency, cap and price decimals. */
  event?: string | null;
  /** When trading stops. */
  expiryTime: Time;
  /** The fee rates by tier, charged on the lesser of the price and the cap less the price. Default: no fees. */
  feeTiers?: Array<FeeTier> | null;
  /** The lot size: order quantities must be multiples of it. Without `quantityDecimals`, quantities have as many decimal places as this value is written with. Default: "1". */
  lot?: string | null;
  /** The least that an order may cost, unless it closes a position. */
  minimumValue?: string | null;
  /** The largest position of a customer, long or short. It can only tighten the customers' general limit. */
  positionLimit?: string | null;
  /** The decimal places of prices. Extra places allow a final price between two ticks. */
  priceDecimals?: number | null;
  /** The decimal places of quantities. */
  quantityDecimals?: number | null;
  /** What decides the result, in up to 7,000 bytes. They never change, but can be clarified. */
  rules?: string | null;
  /** Where the result is published. */
  source?: string | null;
  startTime?: Time | null;
  /** Its symbol, of up to 16 characters. */
  symbol: string;
  /** The tick size, such as "0.01". Without `priceDecimals`, prices have as many decimal places as this value is written with. */
  tick: string;
  /** The time from the announcement of the result to its payment, in which the result can be stopped. It never changes. Default: 3600, or that of the event. */
  waitSeconds?: number | null;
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

/** Announces the result after trading has ended. The positions are paid once the waiting time has passed. Until then, another result replaces this one and waits again. A repetition changes nothing. */
export interface ContractVerdict {
  /** The event, for all of its outcomes. */
  event?: string | null;
  /** True lets the final prices of the event sum to less than the cap, as when no outcome has won. */
  noneOfThese?: boolean | null;
  /** The final price of a contract, from 0 to the cap. One outcome of an event can settle alone only at 0. */
  price?: string | null;
  /** In place of `winner`: final prices that sum to the cap. Other outcomes get 0. */
  prices?: Array<OutcomePrice> | null;
  /** The contract, unless `event` is given. */
  symbol?: string | null;
  /** True shows the result as void. It is paid at the stated prices all the same. */
  void?: boolean | null;
  /** The outcome of the event that gets the cap. All others get 0. */
  winner?: string | null;
}

/** Stops trading for good and cancels the orders, or changes when that happens. */
export interface EndContract {
  /** The event, for all of its outcomes. */
  event?: string | null;
  expiryTime?: Time | null;
  /** The reason for the audit trail, in ASCII. */
  reason: string;
  /** The contract, unless `event` is given. */
  symbol?: string | null;
}

/** A possible answer of an event. */
export interface EventOutcome {
  /** Its name, in one line. */
  description: string;
  /** The symbol of its contract. */
  symbol: string;
}

/** The fee rates of one tier, as fractions of a trade's value. */
export interface FeeTier {
  /** The rate for resting orders. Negative for a rebate, which never exceeds the same trade's taker fee. */
  makerFee: Decimal;
  /** The rate for orders filled on entry or in an auction. */
  takerFee: Decimal;
}

/** Halts trading, and holds the payment of an announced result. */
export interface HaltContract {
  /** The event, for all of its outcomes. */
  event?: string | null;
  /** The reason for the audit trail, in ASCII. */
  reason: string;
  /** The contract, unless `event` is given. */
  symbol?: string | null;
}

/** Lists a contract, which anyone may sell first and which ends in a payment between 0 and its cap. */
export interface ListContract {
  /** The highest final price, such as "1". */
  cap: string;
  /** The category in the catalogue. */
  category?: string | null;
  /** The asset in which it is paid. */
  currency: string;
  /** The question, or the name of the outcome, in one line. It never changes. */
  description: string;
  /** An event that still trades, to which this adds an outcome. It needs the event's currency, cap and price decimals. */
  event?: string | null;
  /** When trading stops. */
  expiryTime: Time;
  /** The fee rates by tier, charged on the lesser of the price and the cap less the price. Default: no fees. */
  feeTiers?: Array<FeeTier> | null;
  /** The lot size: order quantities must be multiples of it. Without `quantityDecimals`, quantities have as many decimal places as this value is written with. Default: "1". */
  lot?: string | null;
  /** The least that an order may cost, unless it closes a position. */
  minimumValue?: string | null;
  /** The largest position of a customer, long or short. It can only tighten the customers' general limit. */
  positionLimit?: string | null;
  /** The decimal places of prices. Extra places allow a final price between two ticks. */
  priceDecimals?: number | null;
  /** The decimal places of quantities. */
  quantityDecimals?: number | null;
  /** The reason for the audit trail, in ASCII. */
  reason: string;
  /** What decides the result, in up to 7,000 bytes. They never change, but can be clarified. */
  rules?: string | null;
  /** Where the result is published. */
  source?: string | null;
  startTime?: Time | null;
  /** Its symbol, of up to 16 characters. */
  symbol: string;
  /** The tick size, such as "0.01". Without `priceDecimals`, prices have as many decimal places as this value is written with. */
  tick: string;
  /** The time from the announcement of the result to its payment, in which the result can be stopped. It never changes. Default: 3600, or that of the event. */
  waitSeconds?: number | null;
}

/** Lists many contracts with one approval: all of them, or none. */
export interface ListContracts {
  /** Up to 1,000 contracts. */
  contracts: Array<ContractListing>;
  /** The reason for the audit trail, in ASCII. */
  reason: string;
}

/** Lists an event: contracts of which at most one wins. All of them open, or none. */
export interface ListEvent {
  /** The highest final price, such as "1". */
  cap: string;
  /** The category in the catalogue. */
  category?: string | null;
  /** The asset in which it is paid. */
  currency: string;
  /** Its symbol, of up to 16 characters. */
  event: string;
  /** When trading stops. */
  expiryTime: Time;
  /** The fee rates by tier, charged on the lesser of the price and the cap less the price. Default: no fees. */
  feeTiers?: Array<FeeTier> | null;
  /** The lot size: order quantities must be multiples of it. Without `quantityDecimals`, quantities have as many decimal places as this value is written with. Default: "1". */
  lot?: string | null;
  /** The least that an order may cost, unless it closes a position. */
  minimumValue?: string | null;
  /** Up to 1,000 possible answers. Each becomes a contract with a pool of its own. */
  outcomes: Array<EventOutcome>;
  /** The largest position of a customer, long or short. It can only tighten the customers' general limit. */
  positionLimit?: string | null;
  /** The decimal places of prices. Extra places allow a final price between two ticks. */
  priceDecimals?: number | null;
  /** The decimal places of quantities. */
  quantityDecimals?: number | null;
  /** The reason for the audit trail, in ASCII. */
  reason: string;
  /** What decides the result, in up to 7,000 bytes. They never change, but can be clarified. */
  rules?: string | null;
  /** Where the result is published. */
  source?: string | null;
  startTime?: Time | null;
  /** The tick size, such as "0.01". Without `priceDecimals`, prices have as many decimal places as this value is written with. */
  tick: string;
  /** The question, in one line. It never changes. */
  title: string;
  /** The time from the announcement of the result to its payment, in which the result can be stopped. It never changes. Default: 3600, or that of the event. */
  waitSeconds?: number | null;
}

/** The outcome of a request. */
export interface Outcome {
  /** The id with which a second operator approves the instruction. */
  approval?: string | null;
  /** The id of the API key that was created or revoked. */
  key?: string | null;
  /** The participant that was created. */
  participant?: number | null;
  /** The token of a new API key, or the password of a session. It is stored nowhere. */
  secret?: string | null;
  /** The command's sequence number in the log. */
  seq?: number | null;
  /** The instruction's status. */
  status: Stage;
  /** What was done or is to be done, in words. */
  summary: string;
  unsigned?: Unsigned | null;
  /** The parts of a long instruction. Sign and send them in this order, before `unsigned`. */
  unsignedParts?: Array<Unsigned>;
}

/** The final price of one outcome. */
export interface OutcomePrice {
  /** Its final price. */
  price: string;
  /** The outcome. */
  symbol: string;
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

/** Ends a halt. An announced result starts its wait again. */
export interface ResumeContract {
  /** The event, for all of its outcomes. */
  event?: string | null;
  /** The reason for the audit trail, in ASCII. */
  reason: string;
  /** The contract, unless `event` is given. */
  symbol?: string | null;
}

/** Announces the result after trading has ended. The positions are paid once the waiting time has passed. Until then, another result replaces this one and waits again. A repetition changes nothing. */
export interface SettleContract {
  /** The event, for all of its outcomes. */
  event?: string | null;
  /** True lets the final prices of the event sum to less than the cap, as when no outcome has won. */
  noneOfThese?: boolean | null;
  /** The final price of a contract, from 0 to the cap. One outcome of an event can settle alone only at 0. */
  price?: string | null;
  /** In place of `winner`: final prices that sum to the cap. Other outcomes get 0. */
  prices?: Array<OutcomePrice> | null;
  /** The reason for the audit trail, in ASCII. */
  reason: string;
  /** The contract, unless `event` is given. */
  symbol?: string | null;
  /** True shows the result as void. It is paid at the stated prices all the same. */
  void?: boolean | null;
  /** The outcome of the event that gets the cap. All others get 0. */
  winner?: string | null;
}

/** Announces many results with one approval: all of them, or none. */
export interface SettleContracts {
  /** The reason for the audit trail, in ASCII. */
  reason: string;
  /** Up to 1,000 results, each of another contract or event. */
  results: Array<ContractVerdict>;
}

/** The instruction's status. */
export type Stage = "done" | "repeated" | "needsApproval" | "needsSignature" | "accepted";

/** Withdraws an announced result before it pays, with those of the other outcomes of its event. One operator is enough. */
export interface StopResult {
  /** The event, for all of its outcomes. */
  event?: string | null;
  /** The reason for the audit trail, in ASCII. */
  reason: string;
  /** The contract, unless `event` is given. */
  symbol?: string | null;
}

/** milliseconds since the Unix epoch. A string with a time of ISO 8601 is also accepted, or with a day in the time zone of the books */
export type Time = number | string;

/** An instruction that still needs the calling operator's signature. */
export interface Unsigned {
  /** The bytes to sign, in Base64. */
  bytes: string;
  /** The instruction, in Base64. */
  instruction: string;
  /** The operator's name. */
  operator: string;
}
