"""The types of the HTTP API. Written by clients/generate.py. Do not edit."""

from __future__ import annotations

from decimal import Decimal
from typing import Any, Literal, NotRequired, TypeAlias, TypedDict

DECIMAL_FIELDS = frozenset(["amount", "ask", "asks", "available", "averagePrice", "balance", "bid", "bids", "cap", "change", "changePercent", "close", "cost", "credits", "debits", "displayQuantity", "entryPrice", "fee", "filledQuantity", "finalPrice", "from", "high", "highestPrice", "imbalanceQuantity", "last", "lastPrice", "lot", "low", "lowestPrice", "makerFee", "markPrice", "matchedQuantity", "maxPayout", "max_balance", "min_balance", "minimumValue", "open", "openInterest", "paid", "payment", "payout", "pool", "price", "proceeds", "quantity", "realized", "remainingQuantity", "required", "result", "stopLossLimit", "stopLossPrice", "stopPrice", "takerFee", "tick", "unrealized", "value", "volume", "withheld"])


class Account(TypedDict):
    """One account."""

    balances: list[Balance]  #: The balance in each currency.
    id: str  #: The account's name, or its number if it has no name.
    positions: list[Position]  #: The position in each instrument.


class AccountChange(TypedDict):
    """A change of an account other than of its money."""

    account: str  #: The account's name.
    limits: NotRequired[BalanceLimits | None]
    metadata: NotRequired[dict[str, Any] | None]  #: All of the new metadata. Present only with the types `opened` and `metadata`.
    moved_to: NotRequired[str | None]  #: The cluster to which the account has moved, if any.
    number: int  #: The account's number, as used by operators.
    overdraft: bool  #: Whether transfers may overdraw the account after the change.
    seq: int  #: The position in the log. All changes and postings of a group have the same one.
    status: StatusName  #: The account's status after the change.
    time: int  #: The time of the change, in Unix milliseconds.
    type: AccountChangeType  #: What has happened.


AccountChangeType: TypeAlias = 'Literal["opened", "status", "limits", "metadata", "moved"]'


class Annotations(TypedDict):
    """A request's metadata, value date and links to reversals."""

    counts_at: NotRequired[int | None]  #: Present if the books were closed at `value_date`: the start of the open period, at which the money counts.
    metadata: NotRequired[dict[str, Any] | None]  #: Client-defined key-value pairs, visible only to the participant that sent the request.
    reversed_by: NotRequired[str | None]  #: Id of the transfer that has reversed this one.
    reverses: NotRequired[str | None]  #: Id of the transfer that this one reverses.
    value_date: NotRequired[int | None]  #: The value date for the client's accounting, in Unix milliseconds.


class Auction(TypedDict):
    """The indicative result of an auction if it ended now."""

    earliestEnd: NotRequired[int | None]  #: The earliest end of the call phase, in Unix milliseconds. Unless extended, it ends then or at a random moment soon after.
    imbalanceQuantity: Decimal  #: The quantity executable at the indicative price that would stay unfilled.
    imbalanceSide: NotRequired[Side | None]
    matchedQuantity: Decimal  #: The quantity that would trade.
    price: NotRequired[Decimal | None]  #: The indicative price; null if nothing would trade.
    reason: NotRequired[CallReason | None]


class Balance(TypedDict):
    """Money in one currency."""

    available: Decimal  #: The amount available to spend.
    currency: str  #: The currency code.
    withheld: Decimal  #: The amount reserved for open orders and holds.


class BalanceLimits(TypedDict):
    """The limits that the owner has set for a balance."""

    currency: str  #: The currency code.
    max_balance: NotRequired[Decimal | None]  #: The highest total balance that a transfer may leave.
    min_balance: NotRequired[Decimal | None]  #: The lowest available balance that a debit may leave.


class BalanceTransfer(TypedDict):
    """A transfer between two accounts."""

    amount: Decimal | str  #: The amount, as a positive decimal string.
    code: NotRequired[int | None]  #: A number for the client's own use.
    currency: str  #: The currency code.
    from_account: str  #: The debit account. It belongs to the key's owner.
    metadata: NotRequired[dict[str, Any] | None]  #: Client-defined key-value pairs, up to 1,024 bytes as JSON. They cannot be erased from the log.
    reference: NotRequired[str | None]  #: A client-defined reference: a UUID, 32 hexadecimal digits, or any text up to 128 bytes.
    to_account: str  #: The credit account.
    to_cluster: NotRequired[str | None]  #: The cluster of `to_account`, for a cross-cluster transfer.
    transaction_id: str  #: The request's id, used as its idempotency key: up to 128 bytes.
    up_to_available: NotRequired[bool | None]  #: Transfer the available funds if they are less than `amount`. Not supported across clusters.
    value_date: NotRequired[Time | None]


class Bar(TypedDict):
    """A candle (OHLCV). Intervals without trades have no candle."""

    close: Decimal  #: The last price.
    high: Decimal  #: The highest price.
    low: Decimal  #: The lowest price.
    open: Decimal  #: The first price.
    time: int  #: The start of the interval, in Unix milliseconds.
    volume: Decimal  #: The traded quantity.


class Batch(TypedDict):
    """A batch of order requests."""

    requests: list[BatchRequest]  #: Requests for the same order execute in sequence. Other requests do not wait for each other.


class BatchRequest(TypedDict):
    """One request in a batch. Set exactly one field."""

    cancel: NotRequired[CancelOf | None]
    cancelAll: NotRequired[CancelAllOf | None]
    cancelAllAfter: NotRequired[CancelAllAfter | None]
    change: NotRequired[ChangeOf | None]
    place: NotRequired[NewOrder | None]


class BatchResult(TypedDict):
    """The answer to one request of a batch: its fields depend on the request."""

    cancelTime: NotRequired[int | None]  #: When the dead man's switch will cancel all open orders, in Unix milliseconds.
    cancelled: NotRequired[int | None]  #: The number of cancelled orders.
    error: NotRequired[Problem | None]
    order: NotRequired[Order | None]
    preview: NotRequired[Preview | None]
    status: int  #: The HTTP status that the request alone would have had.


class BatchResults(TypedDict):
    """The answers to a batch, in the order of its requests."""

    results: list[BatchResult]  #: One for each request.
    firstAttemptDay: NotRequired[str]  #: The client adds this if an outcome is unknown. Pass it to your own retry or lookup.


class BatchedWebhook(TypedDict):
    """One message of a batch."""

    id: str  #: The `webhook-id` that the message would have alone. It is the same at every web node, so deduplicate by it.
    message: Webhook  #: The body that the message would have alone.


class Book(TypedDict):
    """An order book, aggregated by price level."""

    asks: list[list[Decimal]]  #: The ask levels as pairs of price and quantity, lowest price first.
    bids: list[list[Decimal]]  #: The bid levels as pairs of price and quantity, highest price first.
    seq: int  #: The sequence number of the last event included, as in the WebSocket book channel.
    symbol: str  #: The instrument's symbol.


class Bulk(TypedDict):
    """Requests to the ledger."""

    requests: list[BulkRequest]  #: The requests, in execution order. Each succeeds or fails independently.


class BulkRequest(TypedDict):
    """One request in a batch. Set exactly one field."""

    group: NotRequired[Group | None]
    hold: NotRequired[NewHold | None]
    legs: NotRequired[LegsTransfer | None]
    limits: NotRequired[LimitsOf | None]
    metadata: NotRequired[MetadataOf | None]
    open: NotRequired[NewAccount | None]
    post: NotRequired[PostOf | None]
    post_sent: NotRequired[PostSentOf | None]
    reverse: NotRequired[ReversalOf | None]
    status: NotRequired[StatusOf | None]
    transfer: NotRequired[BalanceTransfer | None]
    void: NotRequired[VoidOf | None]


class BulkResult(TypedDict):
    """The answer to one request of a batch."""

    account: NotRequired[OpenedAccount | None]
    error: NotRequired[Problem | None]
    executed: NotRequired[Executed | None]
    group: NotRequired[ExecutedGroup | None]
    status: int  #: The HTTP status that the request alone would have had.


class BulkResults(TypedDict):
    """The answers to a batch, in the order of its requests."""

    results: list[BulkResult]  #: One for each request.


CallReason: TypeAlias = 'Literal["volatilityInterruption", "randomEnd", "priceExtension", "marketOrderExtension"]'


class CancelAllAfter(TypedDict):
    """A dead man's switch."""

    timeout: int  #: Milliseconds until all open orders are cancelled, unless this request comes again. 0 turns the switch off.


class CancelAllOf(TypedDict):
    """Which open orders are cancelled."""

    idempotencyKey: NotRequired[str | None]  #: The request's idempotency key.
    symbol: NotRequired[str | None]  #: Cancel only orders for this symbol.


class CancelOf(TypedDict):
    """A request to cancel the order identified by `id` or `clientOrderId`."""

    clientOrderId: NotRequired[str | None]  #: The client's id of the order.
    id: NotRequired[str | None]  #: The order's id.
    idempotencyKey: NotRequired[str | None]  #: The request's idempotency key.


CancelReason: TypeAlias = 'Literal["requested", "immediateRemainder", "noLiquidity", "fillOrKill", "minimumQuantity", "selfTrade", "expired", "auctionRemainder", "massCancel", "operator", "participantStopped", "clientGone"]'


class CancelledAll(TypedDict):
    """How many orders were cancelled."""

    cancelled: int  #: The number of cancelled orders.


class Candles(TypedDict):
    """Candles, the oldest first."""

    candles: list[Bar]  #: The candles.


class Change(TypedDict):
    """An amendment to an order. At least one field is required."""

    price: NotRequired[Decimal | str | None]  #: The new limit price.
    quantity: NotRequired[Decimal | str | None]  #: The new total quantity, including the filled quantity.
    reduceOnly: NotRequired[bool | None]  #: For an order in a contract: the order may only reduce the account's position, and reserves no money. A replace cannot change this. A change that omits it keeps it.
    stopLossLimit: NotRequired[Decimal | str | None]  #: The order's limit once its stop-loss has triggered. Without it, or with 0, the order executes at the market. A change that omits it keeps it.
    stopLossPrice: NotRequired[Decimal | str | None]  #: The stop-loss of a limit order: when a trade reaches this price, the rest of the order leaves the book and executes as a stop. A change that omits it keeps it.
    stopPrice: NotRequired[Decimal | str | None]  #: The new stop price.
    trailingBasisPoints: NotRequired[int | None]  #: For a stop order, instead of a stop price: the stop follows the best price at a distance of this many hundredths of a percent. A change that omits it keeps it.
    trailingTicks: NotRequired[int | None]  #: For a stop order, instead of a stop price: the stop follows the best price at a distance of this many ticks. A change that omits it keeps it.


class ChangeOf(TypedDict):
    """An amendment to the order identified by `id` or `clientOrderId`."""

    clientOrderId: NotRequired[str | None]  #: The client's id of the order.
    id: NotRequired[str | None]  #: The order's id.
    idempotencyKey: NotRequired[str | None]  #: The request's idempotency key.
    price: NotRequired[Decimal | str | None]  #: The new limit price.
    quantity: NotRequired[Decimal | str | None]  #: The new total quantity, including the filled quantity.
    reduceOnly: NotRequired[bool | None]  #: For an order in a contract: the order may only reduce the account's position, and reserves no money. A replace cannot change this. A change that omits it keeps it.
    stopLossLimit: NotRequired[Decimal | str | None]  #: The order's limit once its stop-loss has triggered. Without it, or with 0, the order executes at the market. A change that omits it keeps it.
    stopLossPrice: NotRequired[Decimal | str | None]  #: The stop-loss of a limit order: when a trade reaches this price, the rest of the order leaves the book and executes as a stop. A change that omits it keeps it.
    stopPrice: NotRequired[Decimal | str | None]  #: The new stop price.
    trailingBasisPoints: NotRequired[int | None]  #: For a stop order, instead of a stop price: the stop follows the best price at a distance of this many hundredths of a percent. A change that omits it keeps it.
    trailingTicks: NotRequired[int | None]  #: For a stop order, instead of a stop price: the stop follows the best price at a distance of this many ticks. A change that omits it keeps it.


class Clarification(TypedDict):
    """An addition to the rules of a contract."""

    text: str  #: Its text.
    time: int  #: When it was added, in Unix milliseconds.


ClosedBy: TypeAlias = 'Literal["trade", "settlement", "void"]'


class ClosedPosition(TypedDict):
    """A position, or a part of one, that a fill or a settlement has closed. The amounts of money exclude fees."""

    account: str  #: The account's name or number.
    closedBy: ClosedBy  #: What has closed it.
    cost: Decimal  #: What was paid for this quantity.
    currency: str  #: The currency of the amounts.
    id: str  #: Its number in this list.
    outcome: NotRequired[str | None]  #: The name of the outcome, if the contract belongs to an event.
    payment: Decimal  #: What was received for it.
    price: Decimal  #: The price of the fill, or the final price. It is the price of Yes.
    quantity: Decimal  #: The closed quantity.
    question: str  #: The question: the title of the event, or else the contract's description.
    result: Decimal  #: `payment` less `cost`, which is negative for a loss.
    side: PositionSide  #: The side that was held.
    symbol: str  #: The contract's symbol.
    time: int  #: When it was closed, in Unix milliseconds.


class ClosedPositions(TypedDict):
    """A page of closed positions."""

    next: NotRequired[str | None]  #: The next page's cursor: pass it as `before`. Null on the last page.
    positions: list[ClosedPosition]  #: The newest first.


Code: TypeAlias = 'Literal["malformedRequest", "missingField", "repeatedField", "unknownField", "invalidField", "invalidTime", "notFound", "methodNotAllowed", "requestTimeout", "bodyTooLarge", "headTooLarge", "unauthorized", "tooManyRequests", "requestInProgress", "idempotencyKeyReused", "tradingDayEnded", "notCurrent", "exchangeUnreachable", "exchangeBusy", "orderTooOld", "outcomeUnknown", "historyUnavailable", "historyRemoved", "historyLost", "nothingToDo", "unknownSymbol", "unknownOrder", "orderFinished", "orderChanged", "unsupportedOrder", "tradingPhase", "zeroQuantity", "offLot", "quantityTooLarge", "quantityBelowFilled", "priceNotPositive", "offTick", "priceTooLarge", "outsideBands", "outsideCollar", "wouldMatch", "invalidStopPrice", "stopPriceReached", "invalidDisplayQuantity", "insufficientFunds", "insufficientShares", "orderQuantityLimit", "orderValueLimit", "positionLimit", "dayVolumeLimit", "openOrdersLimit", "notPermitted", "notVerified", "tradingStopped", "unknownAccount", "accountExists", "accountStatus", "accountMoved", "unknownCurrency", "unknownCluster", "tooManyDecimals", "unbalanced", "unknownTransfer", "holdFinished", "transactionIdReused", "accountInUse", "maxBalanceExceeded", "booksClosed", "creditNotPermitted", "statusSetByOperator", "transitAccount", "reservedName", "linkChanged", "invalidGroup", "groupFailed", "notReversible", "alreadyReversed", "rejected"]'


class ContractInfo(TypedDict):
    """The terms and state of a contract, which anyone may sell first and which ends in a payment between 0 and its cap."""

    cap: Decimal  #: The highest final price. Orders have prices below it.
    category: NotRequired[str | None]  #: Its category in the catalogue.
    clarifications: NotRequired[list[Clarification] | None]  #: The additions to the rules, the oldest first. Only if the instrument was asked for by its symbol.
    description: str  #: The question, or the name of an event's outcome, as plain text.
    event: NotRequired[str | None]  #: The event of which it is an outcome. At most one outcome of an event wins.
    eventTitle: NotRequired[str | None]  #: The question of that event.
    expiryTime: int  #: When trading stops or has stopped, in Unix milliseconds.
    finalPrice: NotRequired[Decimal | None]  #: The price at which positions are paid. Null until the payments begin.
    openInterest: Decimal  #: The quantity of all long positions, which equals that of all short ones. It is 0 once the payments begin.
    pool: Decimal  #: The money that the open positions have paid in.
    result: NotRequired[ContractResult | None]
    rules: NotRequired[str | None]  #: What decides the result, as plain text. Only if the instrument was asked for by its symbol.
    source: NotRequired[str | None]  #: Where the result is published.
    startTime: NotRequired[int | None]  #: When trading starts, in Unix milliseconds, if that was later than the listing.
    state: ContractState  #: Where the contract is in its life.
    volume: Decimal  #: The quantity that has traded.
    waitSeconds: int  #: The time from the announcement of the result to its payment.


class ContractPosition(TypedDict):
    """An account's position in a contract. The amounts of money exclude fees."""

    account: str  #: The account's name or number.
    cost: Decimal  #: What was paid for the open quantity.
    currency: str  #: The currency of the amounts.
    entryPrice: NotRequired[Decimal | None]  #: The average price at which the open quantity was entered. Null if the position has closed.
    markPrice: Decimal  #: The final price if it is known, and otherwise the price of the last trade.
    maxPayout: Decimal  #: The most that the position can pay: its quantity times the cap.
    quantity: Decimal  #: The quantity, which is negative for a short position. The channel gives "0" when a position has closed.
    realized: Decimal  #: The result of the quantity that was closed since the position was opened.
    settlement: NotRequired[PositionSettlement | None]
    symbol: str  #: The contract's symbol.
    unrealized: Decimal  #: The result of closing the position at `markPrice`: `value` less `cost`.
    value: Decimal  #: What closing the position at `markPrice` would pay.


class ContractPositions(TypedDict):
    """A page of positions in contracts."""

    next: NotRequired[str | None]  #: The next page's cursor: pass it as `after`. Null on the last page.
    positions: list[ContractPosition]  #: The open positions, by account.


class ContractPreview(TypedDict):
    """What an order in a contract would cost and could pay. It counts the estimated fills at their prices, and the quantity that would stay open at its limit."""

    cost: Decimal  #: What is paid for the quantity that opens a position, with the fee of the whole order.
    payout: Decimal  #: The most that the opened quantity can pay: its quantity times the cap.
    proceeds: Decimal  #: What is received for the quantity that closes the account's position, before the fee.


class ContractResult(TypedDict):
    """The result of a contract."""

    paymentTime: NotRequired[int | None]  #: When the payments begin, in Unix milliseconds. Null while a halt holds them, and once they have begun.
    price: Decimal  #: The final price.
    void: bool  #: Whether the question is void.


ContractState: TypeAlias = 'Literal["trading", "ended", "announced", "settling", "settled", "removed"]'


class Countdown(TypedDict):
    """The state of a dead man's switch."""

    cancelTime: NotRequired[int | None]  #: When all open orders will be cancelled, in Unix milliseconds. Null if the switch is off.


class Executed(TypedDict):
    """The result of a request executed by this attempt or an earlier one."""

    Detail: NotRequired[str | None]  #: Why a cross-cluster transfer failed.
    Status: str  #: `success`. A cross-cluster transfer can also be `pending`, or `failed` if the destination rejected it. A local rejection returns an HTTP error with a `code` instead.
    Transaction_id: str  #: The request's id, or the hold's id for a post or void sent without a `transaction_id`.
    amount: NotRequired[Decimal | None]  #: The amount transferred or reserved. For a multi-leg transfer, the sum of the credits.
    balances: NotRequired[list[ResultingBalance]]  #: The resulting balances of the affected accounts that belong to the key's owner.
    currency: NotRequired[str | None]  #: The currency of `amount` and `balances`.
    repeated: bool  #: True if an earlier attempt was executed, so this one changed nothing.
    seq: int  #: The log position from which reads include this request.


class ExecutedGroup(TypedDict):
    """The result of a group executed by this attempt or an earlier one."""

    repeated: bool  #: True if an earlier attempt was executed, so this one changed nothing.
    results: list[Executed]  #: One for each operation.
    seq: int  #: The log position at which the whole group becomes visible to reads, atomically.


class Executions(TypedDict):
    """Executions."""

    executions: list[Fill]  #: One execution for each side of a trade that belongs to this key or its participant.
    next: NotRequired[str | None]  #: The next page's cursor: pass it as `before`, or as `after` if you used that. Null on the last page.


class FeeTier(TypedDict):
    """The fee rates of one tier, as fractions of a trade's value."""

    makerFee: Decimal  #: The rate for resting orders. Negative for a rebate, which never exceeds the same trade's taker fee.
    takerFee: Decimal  #: The rate for orders filled on entry or in an auction.


class Fill(TypedDict):
    """One side of a trade, as its owner sees it."""

    fee: NotRequired[Decimal | None]  #: The fee paid, in the instrument's currency.
    id: str  #: The trade id, shared by both sides.
    maker: NotRequired[bool | None]  #: Whether the order was resting when it was filled; absent in auctions.
    orderId: str  #: The order that was filled.
    orderType: NotRequired[OrderType | None]
    price: Decimal  #: The trade price.
    quantity: Decimal  #: The traded quantity.
    side: Side  #: Buy or sell.
    state: TradeState  #: Whether the trade stands, was corrected or was busted.
    symbol: str  #: The instrument's symbol.
    time: int  #: The trade time, in Unix milliseconds.


Format: TypeAlias = 'Literal["json", "csv"]'


class Funding(TypedDict):
    """A customer's funding account, and whether withdrawals are enabled."""

    account: str  #: The account that gets deposits and pays withdrawals.
    canWithdraw: bool  #: Whether the customer has given bank details to the payment provider.


class Group(TypedDict):
    """Operations that are executed atomically."""

    operations: list[GroupOperation]  #: The operations, in execution order. Each sees the effects of those before it.


class GroupOperation(TypedDict):
    """One operation in a group. Set exactly one field."""

    hold: NotRequired[NewHold | None]
    legs: NotRequired[LegsTransfer | None]
    limits: NotRequired[LimitsOf | None]
    metadata: NotRequired[MetadataOf | None]
    open: NotRequired[NewAccount | None]
    post: NotRequired[PostOf | None]
    reverse: NotRequired[ReversalOf | None]
    status: NotRequired[StatusOf | None]
    transfer: NotRequired[BalanceTransfer | None]
    void: NotRequired[VoidOf | None]


class Holdings(TypedDict):
    """The accounts and fee tier of the key's owner."""

    accounts: list[Account]  #: The accounts that are numbered or have traded. The first is the default for orders.
    feeTier: int  #: The owner's tier in the `feeTiers` of every instrument.


class Holds(TypedDict):
    """Open holds, the newest first."""

    holds: list[TransferView]  #: The holds.
    next: NotRequired[str | None]  #: The next page's cursor: pass it as `before`. Null on the last page.


class ImportCheck(TypedDict):
    """What the ledger has of the ids and accounts, and what this key may import."""

    accounts: list[WalletAccount]  #: The accounts that belong to this key's owner and, if that is a custodian, to others.
    closed_before: int  #: The start of the open period of the books, in Unix milliseconds; 0 if nothing is closed.
    counts_value_dates: bool  #: Whether the value dates of this key's owner count.
    currencies: list[ImportCurrency]  #: All currencies.
    is_custodian: bool  #: Whether this key may move money between the accounts of others.
    may_import_credit: bool  #: Whether its value dates count and it may also set a negative `min_balance`.
    may_manage: bool  #: Whether this key may set limits.
    owners: list[int]  #: For a custodian, the owner of each of `taken_names`.
    participant: int  #: The number of this key's owner.
    rate_limit: int  #: The number of requests that this key may send in a second.
    taken_names: list[str]  #: The names that belong to other participants.
    time_zone: str  #: The time zone of the books.
    transfers: list[TransferView]  #: The requests whose ids are used.


class ImportCheckRequest(TypedDict):
    """The ids and accounts to look up."""

    accounts: NotRequired[list[str] | None]  #: Names of accounts.
    transaction_ids: NotRequired[list[str] | None]  #: Ids of requests of this key's owner.


class ImportCurrency(TypedDict):
    """A currency of the ledger."""

    code: str  #: The currency code.
    decimals: int  #: The number of digits after the decimal point.


class Key(TypedDict):
    """An API key."""

    expireTime: NotRequired[int | None]  #: When the key expires, in Unix milliseconds. Null if it never does.
    id: str  #: The key's id.
    revoked: bool  #: Whether the key is revoked.
    scopes: list[str]  #: The key's permissions: read, trade, transfer, withdraw, manage, keys.
    token: NotRequired[str | None]  #: The bearer token. It is returned only when the key is created, and is not stored.


class Keys(TypedDict):
    """The API keys of a participant."""

    keys: list[Key]  #: The keys, oldest first, excluding those configured in a web node's key file.
    own: str  #: The `id` of the calling key.


class KillSwitch(TypedDict):
    """A participant's own kill switch."""

    on: bool  #: True cancels all the participant's orders and rejects new ones. False allows new orders again.


Lasting: TypeAlias = 'Literal["day", "goodTillCancel", "immediateOrCancel", "fillOrKill", "goodTillDate", "atTheOpen", "atTheClose"]'


class Leg(TypedDict):
    """One debit or credit of a multi-leg transfer."""

    account: str  #: The account. A debited account must belong to the key's owner.
    amount: Decimal | str  #: The amount: positive for a credit, negative for a debit.


class LegView(TypedDict):
    """One account's part of a transfer."""

    account: str  #: The account.
    amount: Decimal  #: The amount: positive for a credit, negative for a debit.
    cluster: NotRequired[str | None]  #: The account's cluster, if different from this one.


class LegsTransfer(TypedDict):
    """An atomic transfer between several accounts."""

    code: NotRequired[int | None]  #: A number for the client's own use.
    currency: str  #: The currency code.
    legs: list[Leg]  #: The debits and credits, which must sum to zero.
    metadata: NotRequired[dict[str, Any] | None]  #: Client-defined key-value pairs, up to 1,024 bytes as JSON. They cannot be erased from the log.
    reference: NotRequired[str | None]  #: A client-defined reference: a UUID, 32 hexadecimal digits, or any text up to 128 bytes.
    transaction_id: str  #: The request's id, used as its idempotency key.
    value_date: NotRequired[Time | None]


class LimitsOf(TypedDict):
    """An account and its new limits."""

    account: str  #: The account. It belongs to the key's owner.
    currency: str  #: The currency whose limits are replaced.
    max_balance: NotRequired[Decimal | str | None]  #: The highest balance that a transfer may leave, counting incoming and outgoing holds. Default: no limit.
    min_balance: NotRequired[Decimal | str | None]  #: The lowest available balance that a debit may leave. A negative value is a credit limit. Default: zero.
    transaction_id: NotRequired[str | None]  #: The request's id, used as its idempotency key.


class Listing(TypedDict):
    """An instrument and its trading terms."""

    base: NotRequired[str | None]  #: The asset that a buyer receives; absent if it receives shares.
    contract: NotRequired[ContractInfo | None]
    currency: NotRequired[str | None]  #: The quote currency, if the instrument settles on this exchange.
    delisted: bool  #: Whether the instrument is delisted: it has no orders and stays closed.
    feeTiers: list[FeeTier]  #: The fee rates by tier, starting at 0. Tiers beyond the list use its last entry.
    highestPrice: NotRequired[Decimal | None]  #: The highest price at which a new order can buy now, if there is such a limit.
    lastPrice: NotRequired[Decimal | None]  #: The last trade price.
    lot: Decimal  #: The lot size: quantities are multiples of it.
    lowestPrice: NotRequired[Decimal | None]  #: The lowest price at which a new order can sell now, if there is such a limit.
    makerFee: Decimal  #: The tier 0 fee for resting orders, as a fraction of the trade's value.
    minimumValue: NotRequired[Decimal | None]  #: The lowest value of an order, if there is such a limit.
    phase: Phase  #: The current trading phase.
    priceDecimals: int  #: The number of decimal places in prices.
    quantityDecimals: int  #: The number of decimal places in quantities.
    symbol: str  #: The instrument's symbol.
    takerFee: Decimal  #: The tier 0 fee for orders filled on entry or in an auction, as a fraction of the trade's value.
    test: bool  #: Whether this is a test instrument.
    tick: Decimal  #: The tick size in the first band of `ticks`.
    ticks: list[TickBand]  #: The tick table, by price.


class Listings(TypedDict):
    """A page of instruments."""

    instruments: list[Listing]  #: The instruments, in the order in which they were defined, with contracts last.
    next: NotRequired[str | None]  #: The next page's cursor: pass it as `after`. Absent on the last page.


class MetadataOf(TypedDict):
    """An account and its new metadata."""

    account: str  #: The account. It belongs to the key's owner.
    metadata: dict[str, Any]  #: Client-defined key-value pairs, up to 1,024 bytes as JSON. They cannot be erased from the log.
    transaction_id: NotRequired[str | None]  #: The request's id, used as its idempotency key.


class Movement(TypedDict):
    """A change of an account's money or shares."""

    account: str  #: The account.
    amount: Decimal  #: The amount: positive for a credit, negative for a debit.
    asset: str  #: The currency, or the symbol of the shares.
    balance: Decimal  #: The balance after the movement, including reserved amounts.
    id: str  #: The movement's id. Later movements have higher ids.
    symbol: NotRequired[str | None]  #: The contract of a settlement. Absent for other types.
    time: int  #: The time of the movement, in Unix milliseconds.
    tradeId: NotRequired[str | None]  #: The id of the trade that caused the movement, if any.
    type: MovementType  #: The reason for the movement.


MovementType: TypeAlias = 'Literal["deposit", "withdrawal", "trade", "fee", "correction", "transfer", "settlement"]'


class Movements(TypedDict):
    """A page of changes to balances and positions."""

    movements: list[Movement]  #: The changes.
    next: NotRequired[str | None]  #: The next page's cursor: pass it as `before`, or as `after` if you used that. Null on the last page.


class NewAccount(TypedDict):
    """A new account."""

    account: str  #: The account's name: up to 128 bytes, and not only digits.
    metadata: NotRequired[dict[str, Any] | None]  #: Client-defined key-value pairs, up to 1,024 bytes as JSON. They cannot be erased from the log.
    transaction_id: NotRequired[str | None]  #: The request's id, used as its idempotency key.


class NewDeposit(TypedDict):
    """A deposit by card."""

    amount: Decimal | str  #: The amount, as a decimal string.
    currency: str  #: The currency code.
    id: str  #: Your id for the deposit, used as its idempotency key.
    returnUrl: NotRequired[str | None]  #: Where the browser goes after the payment.


class NewHold(TypedDict):
    """Money to reserve for a transfer."""

    amount: Decimal | str  #: The amount, as a positive decimal string.
    code: NotRequired[int | None]  #: A number for the client's own use.
    currency: str  #: The currency code.
    from_account: str  #: The debit account. It belongs to the key's owner.
    metadata: NotRequired[dict[str, Any] | None]  #: Client-defined key-value pairs, up to 1,024 bytes as JSON. They cannot be erased from the log.
    reference: NotRequired[str | None]  #: A client-defined reference: a UUID, 32 hexadecimal digits, or any text up to 128 bytes.
    timeout: NotRequired[int | None]  #: Seconds until the hold expires and its money is released. Default: no expiry.
    to_account: str  #: The credit account.
    transaction_id: str  #: The request's id, used as its idempotency key.
    up_to_available: NotRequired[bool | None]  #: Reserve the available funds if they are less than `amount`.
    value_date: NotRequired[Time | None]


class NewKey(TypedDict):
    """A new API key."""

    expireTime: NotRequired[Time | None]
    scopes: list[str]  #: The new key's permissions: a subset of the calling key's scopes.


class NewLimits(TypedDict):
    """New limits of a balance."""

    currency: str  #: The currency whose limits are replaced.
    max_balance: NotRequired[Decimal | str | None]  #: The highest balance that a transfer may leave, counting incoming and outgoing holds. Default: no limit.
    min_balance: NotRequired[Decimal | str | None]  #: The lowest available balance that a debit may leave. A negative value is a credit limit. Default: zero.
    transaction_id: NotRequired[str | None]  #: The request's id, used as its idempotency key.


class NewMetadata(TypedDict):
    """Metadata that replaces all earlier metadata."""

    metadata: dict[str, Any]  #: Client-defined key-value pairs, up to 1,024 bytes as JSON. They cannot be erased from the log.
    transaction_id: NotRequired[str | None]  #: The request's id, used as its idempotency key.


class NewOnboarding(TypedDict):
    """A request for a link to the payment provider's form for bank details."""

    returnUrl: str  #: Where the browser goes afterwards.


class NewOrder(TypedDict):
    """A new order."""

    account: NotRequired[str | None]  #: The trading account's name or number. Default: the first account in `GET /v1/account`.
    amount: NotRequired[Decimal | str | None]  #: The order's value, excluding the fee. It is converted to a quantity, rounded down to whole lots.
    clientOrderId: NotRequired[str | None]  #: The client order id. It is also the idempotency key if no Idempotency-Key header is sent.
    displayQuantity: NotRequired[Decimal | str | None]  #: The visible quantity of an iceberg order.
    dryRun: NotRequired[bool | None]  #: Validate the order and estimate its cost without placing it.
    expireTime: NotRequired[Time | None]
    orderType: NotRequired[OrderType | None]
    postOnly: NotRequired[bool | None]  #: Reject the order if it would match on entry.
    price: NotRequired[Decimal | str | None]  #: The limit price, for `limit` and `stopLimit`.
    quantity: NotRequired[Decimal | str | None]  #: The order quantity. Give either this or `amount`.
    reduceOnly: NotRequired[bool | None]  #: For an order in a contract: the order may only reduce the account's position, and reserves no money. A replace cannot change this.
    selfTradePrevention: NotRequired[SelfTradePrevention | None]
    side: Side  #: Buy or sell.
    stopLossLimit: NotRequired[Decimal | str | None]  #: The order's limit once its stop-loss has triggered. Without it, or with 0, the order executes at the market.
    stopLossPrice: NotRequired[Decimal | str | None]  #: The stop-loss of a limit order: when a trade reaches this price, the rest of the order leaves the book and executes as a stop.
    stopPrice: NotRequired[Decimal | str | None]  #: The trigger price, for `stop` and `stopLimit`.
    symbol: str  #: The instrument's symbol.
    timeInForce: NotRequired[Lasting | None]
    trailingBasisPoints: NotRequired[int | None]  #: For a stop order, instead of a stop price: the stop follows the best price at a distance of this many hundredths of a percent.
    trailingTicks: NotRequired[int | None]  #: For a stop order, instead of a stop price: the stop follows the best price at a distance of this many ticks.


class NewReversal(TypedDict):
    """A reversal. `code` and `reference` default to those of the original transfer."""

    code: NotRequired[int | None]  #: A number for the client's own use.
    metadata: NotRequired[dict[str, Any] | None]  #: Client-defined key-value pairs, up to 1,024 bytes as JSON. They cannot be erased from the log.
    reference: NotRequired[str | None]  #: A client-defined reference: a UUID, 32 hexadecimal digits, or any text up to 128 bytes.
    value_date: NotRequired[Time | None]


class NewStatus(TypedDict):
    """A new status."""

    status: StatusName  #: The account's new status. `closed` is final.
    transaction_id: str  #: The request's id, used as its idempotency key.


class NewWithdrawal(TypedDict):
    """A withdrawal to the customer's bank."""

    amount: Decimal | str  #: The amount, as a decimal string.
    currency: str  #: The currency code.
    id: str  #: Your id for the withdrawal, used as its idempotency key.


class Onboarding(TypedDict):
    """The provider's form for bank details."""

    url: str  #: A single-use link that expires after a few minutes.


class OpenedAccount(TypedDict):
    """An account that was opened, now or before."""

    account: str  #: The account's name.
    balances: list[WalletBalance]  #: The balance in each currency that the account has ever held.
    limits: NotRequired[list[BalanceLimits]]  #: The current balance limits.
    metadata: NotRequired[dict[str, Any] | None]  #: The current metadata, set by the account's owner.
    moved_to: NotRequired[str | None]  #: The cluster to which the account has moved, if any. Money still reserved here is in flight to it.
    number: int  #: The account's number, as used by operators.
    overdraft: bool  #: Whether transfers may currently overdraw the account.
    repeated: bool  #: It was opened before.
    seq: int  #: A position in the log at which it exists.
    status: StatusName  #: The account's current status.


class Order(TypedDict):
    """An order's current state."""

    account: NotRequired[str | None]  #: The trading account's name or number.
    averagePrice: NotRequired[Decimal | None]  #: The average fill price. Null if nothing is filled.
    cancelReason: NotRequired[CancelReason | None]
    cancelText: NotRequired[str | None]  #: Present if a reduce-only order was cancelled because its position had become too small.
    clientOrderId: str  #: The client order id: the Idempotency-Key or `clientOrderId` sent with the order.
    creationTime: int  #: When the order was accepted, in Unix milliseconds.
    expireTime: NotRequired[int | None]  #: When a `goodTillDate` order expires, in Unix milliseconds.
    filledQuantity: Decimal  #: The cumulative filled quantity.
    id: str  #: The order id assigned by the exchange.
    orderType: OrderType  #: The order type.
    postOnly: bool  #: Whether the order is post-only: rejected if it would match on entry.
    predecessorId: NotRequired[str | None]  #: The order whose stop-loss this market order continues in an auction. Absent for other orders.
    price: NotRequired[Decimal | None]  #: The limit price, if any.
    quantity: Decimal  #: The total quantity, including the filled quantity.
    reduceOnly: NotRequired[bool | None]  #: For an order in a contract: the order may only reduce the account's position, and reserves no money. A replace cannot change this.
    remainingQuantity: Decimal  #: The quantity still open.
    selfTradePrevention: SelfTradePrevention  #: The self-trade prevention mode.
    side: Side  #: Buy or sell.
    status: Status  #: The order's status.
    stopLossLimit: NotRequired[Decimal | None]  #: The order's limit once its stop-loss has triggered. Without it, or with 0, the order executes at the market.
    stopLossPrice: NotRequired[Decimal | None]  #: The stop-loss of a limit order: when a trade reaches this price, the rest of the order leaves the book and executes as a stop.
    stopLossTriggered: NotRequired[bool | None]  #: Whether the stop-loss has triggered. The order's price is then the limit at which it executes.
    stopPrice: NotRequired[Decimal | None]  #: The trigger price of a stop order. For a trailing stop, it is the current one.
    successorId: NotRequired[str | None]  #: Only in the answer about this single order: the market order that has taken the rest to an auction, after the stop-loss has triggered. The fills and the status are then those of both orders together.
    symbol: str  #: The instrument's symbol.
    timeInForce: TimeInForce  #: The time in force.
    trailingBasisPoints: NotRequired[int | None]  #: For a stop order, instead of a stop price: the stop follows the best price at a distance of this many hundredths of a percent.
    trailingTicks: NotRequired[int | None]  #: For a stop order, instead of a stop price: the stop follows the best price at a distance of this many ticks.
    triggered: NotRequired[bool]  #: True while a stop order that has triggered is still open, as in an auction. Absent for other orders.


OrderFilter: TypeAlias = 'Literal["open", "closed", "all"]'


OrderType: TypeAlias = 'Literal["market", "limit", "stop", "stopLimit"]'


class Orders(TypedDict):
    """Orders."""

    next: NotRequired[str | None]  #: The next page's cursor: pass it as `before`, or as `after` if you used that. Null on the last page.
    orders: list[Order]  #: The orders.


class Payment(TypedDict):
    """A deposit or a withdrawal."""

    amount: Decimal  #: The amount, as a decimal string.
    currency: str  #: The currency code.
    id: str  #: Your id for the deposit or withdrawal.
    reason: NotRequired[str | None]  #: Why the payment failed or is delayed.
    status: str  #: For a deposit: open, paid, failed. For a withdrawal: requested, pending, paid, refused, failed, returned.
    url: NotRequired[str | None]  #: The payment page of a deposit.


Phase: TypeAlias = 'Literal["closed", "preOpen", "openingAuction", "continuous", "closingAuction", "halted"]'


PlacedOrPreview: TypeAlias = 'Order | Preview'


class Position(TypedDict):
    """Shares of one instrument."""

    quantity: Decimal  #: The quantity held, including reserved shares. Negative for a short position.
    symbol: str  #: The instrument's symbol.
    withheld: Decimal  #: The quantity reserved for open orders.


class PositionSettlement(TypedDict):
    """The payment that ended a position."""

    paid: Decimal  #: What the account received.
    price: Decimal  #: The final price.
    quantity: Decimal  #: The quantity that the position had.


PositionSide: TypeAlias = 'Literal["yes", "no"]'


class PostHold(TypedDict):
    """How much of a hold is transferred."""

    amount: NotRequired[Decimal | str | None]  #: The amount to post; the rest is released. Default: the full hold.
    transaction_id: NotRequired[str | None]  #: The request's id, used as its idempotency key. In a batch or group without `hold_id`, it is the hold's id.


class PostOf(TypedDict):
    """The hold that is posted."""

    amount: NotRequired[Decimal | str | None]  #: The amount to post; the rest is released. Default: the full hold.
    hold_id: NotRequired[str | None]  #: The id of the hold.
    transaction_id: NotRequired[str | None]  #: The request's id, used as its idempotency key. In a batch or group without `hold_id`, it is the hold's id.


class PostSentOf(TypedDict):
    """A cross-cluster transfer that the destination has credited."""

    credit_id: str  #: The transfer's `credit_id` from `GET /v1/wallet/sent`.


PostingType: TypeAlias = 'Literal["deposit", "withdrawal", "transfer", "hold", "post", "void", "expire", "send", "trade", "fee", "correction", "settlement"]'


class PostingView(TypedDict):
    """A change of an account's balance."""

    counts_at: NotRequired[int | None]  #: Present if the books were closed at `value_date`: the start of the open period, at which the money counts.
    metadata: NotRequired[dict[str, Any] | None]  #: Client-defined key-value pairs, visible only to the participant that sent the request.
    reversed_by: NotRequired[str | None]  #: Id of the transfer that has reversed this one.
    reverses: NotRequired[str | None]  #: Id of the transfer that this one reverses.
    value_date: NotRequired[int | None]  #: The value date for the client's accounting, in Unix milliseconds.
    account: str  #: The account.
    amount: Decimal  #: The amount: positive for a credit, negative for a debit or reservation.
    available: NotRequired[Decimal | None]  #: The available balance after this posting. Absent for deposits, withdrawals and trades of numbered accounts.
    balance: NotRequired[Decimal | None]  #: The total balance after this posting. Present only where `available` is absent.
    code: NotRequired[int | None]  #: A client-defined numeric code.
    currency: str  #: The currency code.
    hold_id: NotRequired[str | None]  #: Id of the hold that ended.
    other_account: NotRequired[str | None]  #: The counterparty account, if any. For type `send`, it is in the other cluster.
    reference: NotRequired[str | None]  #: The client-defined reference, as text or in hexadecimal.
    seq: int  #: The position in the log. All postings of a transfer or a group have the same one.
    symbol: NotRequired[str | None]  #: The contract of a settlement.
    time: int  #: The posting time, in Unix milliseconds.
    to_cluster: NotRequired[str | None]  #: The destination cluster of a cross-cluster transfer.
    trade_id: NotRequired[str | None]  #: The id of the trade that caused this posting.
    transaction_id: NotRequired[str | None]  #: Id of the request, if there was one.
    type: PostingType  #: The reason for the balance change.
    withheld: NotRequired[Decimal | None]  #: The reserved balance after this posting. Absent for deposits, withdrawals and trades of numbered accounts.


class Postings(TypedDict):
    """Changes of balances."""

    history: NotRequired[str | None]  #: A token to send with a later `after`, to detect whether a restore has undone these postings. Absent in a single account's history.
    moved_to: NotRequired[str | None]  #: The cluster to which the account has moved, if any. Later postings are in that cluster.
    next: NotRequired[str | None]  #: The next page's cursor. Null on the last page.
    postings: list[PostingView]  #: The changes.


class Preview(TypedDict):
    """What a new order would do if it were placed now."""

    averagePrice: NotRequired[Decimal | None]  #: The average price of the estimated fills.
    contract: NotRequired[ContractPreview | None]
    fee: Decimal  #: The fee for the estimated fills.
    filledQuantity: Decimal  #: The quantity that would fill immediately.
    remainingQuantity: Decimal  #: The unfilled quantity, which would stay open or be cancelled, depending on the time in force.
    required: Decimal  #: The maximum funds needed: money including the fee for a buy or in a contract, shares or the base asset for a sell.
    requiredAsset: str  #: The currency or symbol of `required`.
    value: Decimal  #: The value of the estimated fills, excluding the fee.
    warnings: list[str]  #: Human-readable warnings about the order.


class Problem(TypedDict):
    """An error response in the problem details format of RFC 9457."""

    code: Code  #: The machine-readable error code.
    detail: str  #: What is wrong, and what to do about it.
    field: NotRequired[str | None]  #: The field, parameter or header that caused the error, if any.
    operation: NotRequired[int | None]  #: The position of the failed operation in its group, starting at 1.
    reason: NotRequired[str | None]  #: In the administration API, why the exchange rejected a command, such as `insufficientFunds`.
    status: int  #: The HTTP status.


class ResultingBalance(TypedDict):
    """The balance of an account after a request."""

    account: str  #: The account.
    available: Decimal  #: The amount available to spend.
    withheld: NotRequired[Decimal | None]  #: The reserved amount. Absent for the `to_account` of a transfer or post, where it does not change.


class ReversalOf(TypedDict):
    """The transfer that is reversed."""

    code: NotRequired[int | None]  #: A number for the client's own use.
    metadata: NotRequired[dict[str, Any] | None]  #: Client-defined key-value pairs, up to 1,024 bytes as JSON. They cannot be erased from the log.
    reference: NotRequired[str | None]  #: A client-defined reference: a UUID, 32 hexadecimal digits, or any text up to 128 bytes.
    transaction_id: str  #: The id of the transfer to reverse.
    value_date: NotRequired[Time | None]


SelfTradePrevention: TypeAlias = 'Literal["allow", "cancelNewest", "cancelOldest", "cancelBoth", "decrement"]'


class ServerTime(TypedDict):
    """The time of this server."""

    iso: str  #: The server's time in ISO 8601 format.
    time: int  #: Milliseconds since the Unix epoch.


Side: TypeAlias = 'Literal["buy", "sell"]'


Status: TypeAlias = 'Literal["new", "partiallyFilled", "filled", "cancelled", "rejected", "expired"]'


StatusName: TypeAlias = 'Literal["open", "receive_only", "frozen", "closed"]'


class StatusOf(TypedDict):
    """An account and its new status."""

    account: str  #: The account. It belongs to the key's owner.
    status: StatusName  #: The account's new status. `closed` is final.
    transaction_id: str  #: The request's id, used as its idempotency key.


Stretch: TypeAlias = 'Literal["1s", "1m", "5m", "15m", "1h", "4h", "1d", "1w", "1M"]'


TickBand = TypedDict("TickBand", {"from": "Decimal", "tick": "Decimal"})


class Ticker(TypedDict):
    """An instrument's market summary."""

    ask: NotRequired[list[Decimal] | None]  #: The best ask's price and quantity.
    auction: NotRequired[Auction | None]
    bid: NotRequired[list[Decimal] | None]  #: The best bid's price and quantity.
    change: NotRequired[Decimal | None]  #: The 24-hour price change: `last` minus `open`.
    changePercent: NotRequired[Decimal | None]  #: The 24-hour price change, as a percentage of `open`.
    high: NotRequired[Decimal | None]  #: The highest price of the last 24 hours.
    last: NotRequired[Decimal | None]  #: The price of the last trade.
    low: NotRequired[Decimal | None]  #: The lowest price of the last 24 hours.
    open: NotRequired[Decimal | None]  #: The first price of the last 24 hours. The window advances every 5 minutes.
    openInterest: NotRequired[Decimal | None]  #: Only for a contract: the quantity of all long positions.
    phase: Phase  #: The current trading phase.
    symbol: str  #: The instrument.
    time: int  #: The time of this summary, in Unix milliseconds.
    volume: Decimal  #: The quantity traded in the last 24 hours.


class Tickers(TypedDict):
    """Market summaries of instruments."""

    next: NotRequired[str | None]  #: The next page's cursor: pass it as `after`. Absent on the last page.
    tickers: list[Ticker]  #: One ticker for each instrument, or only for the requested symbol.


Time: TypeAlias = 'int | str'


TimeInForce: TypeAlias = 'Literal["day", "goodTillCancel", "immediateOrCancel", "fillOrKill", "goodTillDate", "atTheOpen", "atTheClose"]'


class Trade(TypedDict):
    """A trade as published to all clients."""

    id: str  #: The trade id. Later trades have higher ids.
    price: Decimal  #: The trade price.
    quantity: Decimal  #: The traded quantity.
    state: TradeState  #: Whether the trade stands, was corrected or was busted.
    taker: NotRequired[Side | None]
    time: int  #: The trade time, in Unix milliseconds.


TradeState: TypeAlias = 'Literal["done", "corrected", "busted"]'


class Trades(TypedDict):
    """Trades."""

    next: NotRequired[str | None]  #: The next page's cursor: pass it as `before`, or as `after` if you used that. Null on the last page.
    trades: list[Trade]  #: The trades.


TransferStatus: TypeAlias = 'Literal["done", "held", "posted", "voided", "expired", "refused", "pending", "success", "failed"]'


class TransferView(TypedDict):
    """A transfer."""

    counts_at: NotRequired[int | None]  #: Present if the books were closed at `value_date`: the start of the open period, at which the money counts.
    metadata: NotRequired[dict[str, Any] | None]  #: Client-defined key-value pairs, visible only to the participant that sent the request.
    reversed_by: NotRequired[str | None]  #: Id of the transfer that has reversed this one.
    reverses: NotRequired[str | None]  #: Id of the transfer that this one reverses.
    value_date: NotRequired[int | None]  #: The value date for the client's accounting, in Unix milliseconds.
    code: NotRequired[int | None]  #: A client-defined numeric code.
    currency: NotRequired[str | None]  #: The currency code.
    detail: NotRequired[str | None]  #: The human-readable reason for a rejection.
    expires: NotRequired[int | None]  #: When a hold expires, in milliseconds since the Unix epoch.
    hold_id: NotRequired[str | None]  #: Id of the hold that this request has ended.
    legs: list[LegView]  #: The transfer's legs. With two legs, the debit comes first.
    posted: NotRequired[str | None]  #: How much of a hold was transferred.
    reference: NotRequired[str | None]  #: The client-defined reference, as text or in hexadecimal.
    refusal: NotRequired[Code | None]
    resolved_by: NotRequired[str | None]  #: Id of the request that has posted or voided this hold.
    seq: int  #: The transfer's log position (event sequence number).
    status: TransferStatus  #: The request's status.
    time: int  #: When the transfer was requested, in Unix milliseconds.
    transaction_id: str  #: The transfer's id.


class VoidHold(TypedDict):
    """The release of a hold."""

    transaction_id: NotRequired[str | None]  #: The request's id, used as its idempotency key. In a batch or group without `hold_id`, it is the hold's id.


class VoidOf(TypedDict):
    """The hold that is voided."""

    hold_id: NotRequired[str | None]  #: The id of the hold.
    transaction_id: NotRequired[str | None]  #: The request's id, used as its idempotency key. In a batch or group without `hold_id`, it is the hold's id.


class WalletAccount(TypedDict):
    """An account of the ledger."""

    account: str  #: The account's name.
    balances: list[WalletBalance]  #: The balance in each currency that the account has ever held.
    limits: NotRequired[list[BalanceLimits]]  #: The current balance limits.
    metadata: NotRequired[dict[str, Any] | None]  #: The current metadata, set by the account's owner.
    moved_to: NotRequired[str | None]  #: The cluster to which the account has moved, if any. Money still reserved here is in flight to it.
    number: int  #: The account's number, as used by operators.
    overdraft: bool  #: Whether transfers may currently overdraw the account.
    status: StatusName  #: The account's current status.


class WalletAccounts(TypedDict):
    """Accounts, the newest first."""

    accounts: list[WalletAccount]  #: The accounts.
    next: NotRequired[str | None]  #: The next page's cursor: pass it as `before`. Null on the last page.


class WalletBalance(TypedDict):
    """An account's money in one currency."""

    available: Decimal  #: The amount available to spend.
    credits: NotRequired[Decimal | None]  #: Total credits. `credits` minus `debits` equals `available` plus `withheld`.
    currency: str  #: The currency code.
    debits: NotRequired[Decimal | None]  #: Total debits; holds count once posted. Absent for a trading account, and while the web node lacks the history to compute the total.
    withheld: Decimal  #: The amount reserved for open orders and holds.


class WalletSum(TypedDict):
    """The sum in one currency."""

    accounts: int  #: The number of accounts whose balance is not zero.
    balance: Decimal  #: The available and the reserved money together.
    currency: str  #: The currency.


class WalletSums(TypedDict):
    """Summed balances."""

    sums: list[WalletSum]  #: One for each currency that any of the accounts holds.


class Webhook(TypedDict):
    """The body of a webhook."""

    data: WebhookData  #: What has happened.
    timestamp: str  #: The log's time, in RFC 3339.
    type: WebhookType  #: What it reports.


class WebhookBatch(TypedDict):
    """The body for a receiver with `batches = true`."""

    data: list[BatchedWebhook]  #: Consecutive messages, in the order of the log.
    timestamp: str  #: The time of the last message, in RFC 3339.
    type: str  #: Always `wallet.batch`.


class WebhookData(TypedDict):
    """What has happened at one position of the log."""

    changes: NotRequired[list[AccountChange] | None]  #: The changes of accounts. Present only with the type `wallet.accounts`.
    cluster: str  #: The name of the cluster.
    participant: int  #: The owner of the accounts.
    postings: list[PostingView]  #: The postings. Empty unless the type is `wallet.postings`.
    seq: int  #: The position in the log.


WebhookType: TypeAlias = 'Literal["wallet.accounts", "wallet.postings", "wallet.history_removed"]'
