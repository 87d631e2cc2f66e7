// The types of the administration API for contracts. Written by clients/generate.py. Do not edit.

/** An exact decimal, as in "223.50". A `number` would round it. */
export type Decimal = string;

/** A machine-readable error code. Existing codes keep their meaning; new codes may be added. */
export type Code = "malformedRequest" | "missingField" | "repeatedField" | "unknownField" | "invalidField" | "invalidTime" | "notFound" | "methodNotAllowed" | "requestTimeout" | "bodyTooLarge" | "headTooLarge" | "unauthorized" | "tooManyRequests" | "requestInProgress" | "idempotencyKeyReused" | "tradingDayEnded" | "notCurrent" | "exchangeUnreachable" | "exchangeBusy" | "orderTooOld" | "outcomeUnknown" | "historyUnavailable" | "historyRemoved" | "historyLost" | "nothingToDo" | "unknownSymbol" | "unknownOrder" | "orderFinished" | "orderChanged" | "unsupportedOrder" | "tradingPhase" | "zeroQuantity" | "offLot" | "quantityTooLarge" | "quantityBelowFilled" | "priceNotPositive" | "offTick" | "priceTooLarge" | "outsideBands" | "outsideCollar" | "wouldMatch" | "invalidStopPrice" | "stopPriceReached" | "invalidDisplayQuantity" | "insufficientFunds" | "insufficientShares" | "orderQuantityLimit" | "orderValueLimit" | "positionLimit" | "dayVolumeLimit" | "openOrdersLimit" | "notPermitted" | "notVerified" | "tradingStopped" | "unknownAccount" | "accountExists" | "accountStatus" | "accountMoved" | "unknownCurrency" | "unknownCluster" | "tooManyDecimals" | "unbalanced" | "unknownTransfer" | "holdFinished" | "transactionIdReused" | "accountInUse" | "maxBalanceExceeded" | "creditNotPermitted" | "statusSetByOperator" | "transitAccount" | "reservedName" | "linkChanged" | "invalidGroup" | "groupFailed" | "notReversible" | "alreadyReversed" | "rejected";

/** Stops trading in a contract for good and cancels its orders, or changes when that happens. */
export interface EndContract {
  expiryTime?: Time | null;
  /** The reason for the audit trail, in ASCII. */
  reason: string;
  /** The contract. */
  symbol: string;
}

/** The fee rates of one tier, as fractions of a trade's value. */
export interface FeeTier {
  /** The rate for resting orders. Negative for a rebate, which never exceeds the same trade's taker fee. */
  makerFee: Decimal;
  /** The rate for orders filled on entry or in an auction. */
  takerFee: Decimal;
}

/** Lists a contract, which anyone may sell first and which ends in a payment between 0 and its cap. */
export interface ListContract {
  /** The highest final price, such as "1". */
  cap: string;
  /** The asset in which it is paid. */
  currency: string;
  /** What it pays for, in one line. It never changes. */
  description: string;
  /** When trading stops. */
  expiryTime: Time;
  /** The fee rates by tier, charged on the lesser of the price and the cap less the price. Default: no fees. */
  feeTiers?: Array<FeeTier> | null;
  /** The lot size: order quantities must be multiples of it. Without `quantityDecimals`, quantities have as many decimal places as this value is written with. Default: "1". */
  lot?: string | null;
  /** The lowest value of an order. */
  minimumValue?: string | null;
  /** The decimal places of prices. Extra places allow a final price between two ticks. */
  priceDecimals?: number | null;
  /** The decimal places of quantities. */
  quantityDecimals?: number | null;
  /** The reason for the audit trail, in ASCII. */
  reason: string;
  /** Its symbol, of up to 16 characters. */
  symbol: string;
  /** The tick size, such as "0.01". Without `priceDecimals`, prices have as many decimal places as this value is written with. */
  tick: string;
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

/** Names the final price of a contract that has ended, and pays its positions. A repetition changes nothing. */
export interface SettleContract {
  /** The final price, from 0 to the cap. */
  price: string;
  /** The reason for the audit trail, in ASCII. */
  reason: string;
  /** The contract. */
  symbol: string;
}

/** The instruction's status. */
export type Stage = "done" | "repeated" | "needsApproval" | "needsSignature" | "accepted";

/** milliseconds since the Unix epoch. A string with a time of ISO 8601 is also accepted */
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
