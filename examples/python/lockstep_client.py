"""A typed client for Lockstep, which needs nothing but Python 3.11. It is frozen: see README.md."""

from __future__ import annotations

import json
from typing import Any, Literal, NotRequired, TypeAlias, TypedDict
from urllib.error import HTTPError
from urllib.parse import quote, urlencode
from urllib.request import Request, urlopen


class ApiError(Exception):
    """The exchange refused a request. `code` keeps its meaning; `detail` is for people."""

    def __init__(self, problem: dict[str, Any], retry_after: int | None) -> None:
        super().__init__(f"{problem.get('detail')} ({problem.get('code')})")
        self.status: int = problem.get("status", 0)
        self.code: str = problem.get("code", "")
        self.field: str | None = problem.get("field")
        self.retry_after = retry_after


CallReason: TypeAlias = 'Literal["volatilityInterruption", "randomEnd", "priceExtension", "marketOrderExtension"]'
CancelReason: TypeAlias = 'Literal["requested", "immediateRemainder", "noLiquidity", "fillOrKill", "minimumQuantity", "selfTrade", "expired", "auctionRemainder", "massCancel", "operator", "participantStopped", "clientGone"]'
Code: TypeAlias = 'Literal["malformedRequest", "missingField", "repeatedField", "unknownField", "invalidField", "invalidTime", "notFound", "methodNotAllowed", "requestTimeout", "bodyTooLarge", "headTooLarge", "unauthorized", "tooManyRequests", "requestInProgress", "idempotencyKeyReused", "tradingDayEnded", "notCurrent", "exchangeUnreachable", "exchangeBusy", "outcomeUnknown", "historyUnavailable", "historyRemoved", "historyLost", "nothingToDo", "unknownSymbol", "unknownOrder", "orderFinished", "orderChanged", "unsupportedOrder", "tradingPhase", "zeroQuantity", "offLot", "quantityTooLarge", "quantityBelowFilled", "priceNotPositive", "offTick", "priceTooLarge", "outsideBands", "outsideCollar", "wouldMatch", "invalidStopPrice", "stopPriceReached", "invalidDisplayQuantity", "insufficientFunds", "insufficientShares", "orderQuantityLimit", "orderValueLimit", "positionLimit", "dayVolumeLimit", "openOrdersLimit", "notPermitted", "notVerified", "tradingStopped", "unknownAccount", "accountExists", "accountStatus", "accountMoved", "unknownCurrency", "unknownCluster", "tooManyDecimals", "unbalanced", "unknownTransfer", "holdFinished", "transactionIdReused", "accountInUse", "maxBalanceExceeded", "creditNotPermitted", "statusSetByOperator", "transitAccount", "reservedName", "linkChanged", "invalidGroup", "groupFailed", "notReversible", "alreadyReversed", "rejected"]'
Format: TypeAlias = 'Literal["json", "csv"]'
Lasting: TypeAlias = 'Literal["day", "goodTillCancel", "immediateOrCancel", "fillOrKill", "goodTillDate", "atTheOpen", "atTheClose"]'
LinkOutcome: TypeAlias = 'Literal["done"] | dict[str, Any] | Literal["id_taken"] | Literal["finished"] | Literal["link_changed"]'
LinkStep: TypeAlias = 'dict[str, Any]'
MovementType: TypeAlias = 'Literal["deposit", "withdrawal", "trade", "fee", "correction", "transfer"]'
OrderFilter: TypeAlias = 'Literal["open", "closed", "all"]'
OrderType: TypeAlias = 'Literal["market", "limit", "stop", "stopLimit"]'
Phase: TypeAlias = 'Literal["closed", "preOpen", "openingAuction", "continuous", "closingAuction", "halted"]'
PlacedOrPreview: TypeAlias = 'Order | Preview'
PostingType: TypeAlias = 'Literal["deposit", "withdrawal", "transfer", "hold", "post", "void", "expire", "send", "trade", "fee", "correction"]'
PostingView: TypeAlias = 'dict[str, Any]'
SelfTradePrevention: TypeAlias = 'Literal["allow", "cancelNewest", "cancelOldest", "cancelBoth", "decrement"]'
Side: TypeAlias = 'Literal["buy", "sell"]'
Status: TypeAlias = 'Literal["new", "partiallyFilled", "filled", "cancelled", "rejected", "expired"]'
StatusName: TypeAlias = 'Literal["open", "receive_only", "frozen", "closed"]'
Stretch: TypeAlias = 'Literal["1s", "1m", "5m", "15m", "1h", "4h", "1d", "1w", "1M"]'
Time: TypeAlias = 'int | str'
TimeInForce: TypeAlias = 'Literal["day", "goodTillCancel", "immediateOrCancel", "fillOrKill", "goodTillDate", "atTheOpen", "atTheClose"]'
TradeState: TypeAlias = 'Literal["done", "corrected", "busted"]'
TransferStatus: TypeAlias = 'Literal["done", "held", "posted", "voided", "expired", "refused", "pending", "success", "failed"]'
TransferView: TypeAlias = 'dict[str, Any]'
TransitEntryKind: TypeAlias = 'Literal["posted", "credited", "returned"]'


class Account(TypedDict):
    """One account."""

    # The balance in each currency.
    balances: list[Balance]
    # The account's name, or its number if it has no name.
    id: str
    # The position in each instrument.
    positions: list[Position]


class Annotations(TypedDict):
    """A request's metadata, value date and links to reversals."""

    # Client-defined key-value pairs, visible only to the participant that sent the request.
    metadata: NotRequired[dict[str, Any] | None]
    # Id of the transfer that has reversed this one.
    reversed_by: NotRequired[str | None]
    # Id of the transfer that this one reverses.
    reverses: NotRequired[str | None]
    # The value date for the client's accounting, in Unix milliseconds.
    value_date: NotRequired[int | None]


class Auction(TypedDict):
    """The indicative result of an auction if it ended now."""

    # The earliest end of the call phase, in Unix milliseconds. Unless extended, it ends then or at a random
    # moment soon after.
    earliestEnd: NotRequired[int | None]
    # The quantity executable at the indicative price that would stay unfilled.
    imbalanceQuantity: str
    imbalanceSide: NotRequired[Side | None]
    # The quantity that would trade.
    matchedQuantity: str
    # The indicative price; null if nothing would trade.
    price: NotRequired[str | None]
    reason: NotRequired[CallReason | None]


class Balance(TypedDict):
    """Money in one currency."""

    # The amount available to spend.
    available: str
    # The currency code.
    currency: str
    # The amount reserved for open orders and holds.
    withheld: str


class BalanceLimits(TypedDict):
    """The limits that the owner has set for a balance."""

    # The currency code.
    currency: str
    # The highest total balance that a transfer may leave.
    max_balance: NotRequired[str | None]
    # The lowest available balance that a debit may leave.
    min_balance: NotRequired[str | None]


class BalanceTransfer(TypedDict):
    """A transfer between two accounts."""

    # The amount, as a positive decimal string.
    amount: str
    # A number for the client's own use.
    code: NotRequired[int | None]
    # The currency code.
    currency: str
    # The debit account. It belongs to the key's owner.
    from_account: str
    # Client-defined key-value pairs, up to 1,024 bytes as JSON. They cannot be erased from the log. Requires
    # rules version 6.
    metadata: NotRequired[dict[str, Any] | None]
    # A client-defined reference: a UUID, 32 hexadecimal digits or, since rules version 7, any text up to 128
    # bytes.
    reference: NotRequired[str | None]
    # The credit account.
    to_account: str
    # The cluster of `to_account`, for a cross-cluster transfer.
    to_cluster: NotRequired[str | None]
    # The request's id, used as its idempotency key: up to 128 bytes.
    transaction_id: str
    # Transfer the available funds if they are less than `amount`. Not supported across clusters.
    up_to_available: NotRequired[bool | None]
    value_date: NotRequired[Time | None]


class Bar(TypedDict):
    """A candle (OHLCV). Intervals without trades have no candle."""

    # The last price.
    close: str
    # The highest price.
    high: str
    # The lowest price.
    low: str
    # The first price.
    open: str
    # The start of the interval, in Unix milliseconds.
    time: int
    # The traded quantity.
    volume: str


class Batch(TypedDict):
    """A batch of order requests."""

    # Requests for the same order execute in sequence. Other requests do not wait for each other.
    requests: list[BatchRequest]


class BatchRequest(TypedDict):
    """One request in a batch. Set exactly one field."""

    cancel: NotRequired[CancelOf | None]
    cancelAll: NotRequired[CancelAllOf | None]
    cancelAllAfter: NotRequired[CancelAllAfter | None]
    change: NotRequired[ChangeOf | None]
    place: NotRequired[NewOrder | None]


class BatchResult(TypedDict):
    """The answer to one request of a batch: its fields depend on the request."""

    # When the dead man's switch will cancel all open orders, in Unix milliseconds.
    cancelTime: NotRequired[int | None]
    # The number of cancelled orders.
    cancelled: NotRequired[int | None]
    error: NotRequired[Problem | None]
    order: NotRequired[Order | None]
    preview: NotRequired[Preview | None]
    # The HTTP status that the request alone would have had.
    status: int


class BatchResults(TypedDict):
    """The answers to a batch, in the order of its requests."""

    # One for each request.
    results: list[BatchResult]


class Book(TypedDict):
    """An order book, aggregated by price level."""

    # The ask levels as pairs of price and quantity, lowest price first.
    asks: list[list[str]]
    # The bid levels as pairs of price and quantity, highest price first.
    bids: list[list[str]]
    # The sequence number of the last event included, as in the WebSocket book channel.
    seq: int
    # The instrument's symbol.
    symbol: str


class Bulk(TypedDict):
    """Requests to the ledger."""

    # The requests, in execution order. Each succeeds or fails independently.
    requests: list[BulkRequest]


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
    # The HTTP status that the request alone would have had.
    status: int


class BulkResults(TypedDict):
    """The answers to a batch, in the order of its requests."""

    # One for each request.
    results: list[BulkResult]


class CancelAllAfter(TypedDict):
    """A dead man's switch."""

    # Milliseconds until all open orders are cancelled, unless this request comes again. 0 turns the switch off.
    timeout: int


class CancelAllOf(TypedDict):
    """Which open orders are cancelled."""

    # The request's idempotency key.
    idempotencyKey: NotRequired[str | None]
    # Cancel only orders for this symbol.
    symbol: NotRequired[str | None]


class CancelOf(TypedDict):
    """A request to cancel the order identified by `id` or `clientOrderId`."""

    # The client's id of the order.
    clientOrderId: NotRequired[str | None]
    # The order's id.
    id: NotRequired[str | None]
    # The request's idempotency key.
    idempotencyKey: NotRequired[str | None]


class CancelledAll(TypedDict):
    """How many orders were cancelled."""

    # The number of cancelled orders.
    cancelled: int


class Candles(TypedDict):
    """Candles, the oldest first."""

    # The candles.
    candles: list[Bar]


class Change(TypedDict):
    """An amendment to an order. At least one field is required."""

    # The new limit price.
    price: NotRequired[str | None]
    # The new total quantity, including the filled quantity.
    quantity: NotRequired[str | None]
    # The new stop price.
    stopPrice: NotRequired[str | None]


class ChangeOf(TypedDict):
    """An amendment to the order identified by `id` or `clientOrderId`."""

    # The client's id of the order.
    clientOrderId: NotRequired[str | None]
    # The order's id.
    id: NotRequired[str | None]
    # The request's idempotency key.
    idempotencyKey: NotRequired[str | None]
    # The new limit price.
    price: NotRequired[str | None]
    # The new total quantity, including the filled quantity.
    quantity: NotRequired[str | None]
    # The new stop price.
    stopPrice: NotRequired[str | None]


class ClusterLink(TypedDict):
    """What a cluster relies on in the log of another one."""

    # The position there. Its history is zero until the two are linked.
    position: ClusterPosition
    # Odd while a repair runs; else the number with which the last one has ended, or zero.
    repair: str


class ClusterPosition(TypedDict):
    """An event of a cluster, with all that came before it."""

    # Every failover and restore begins another history. Zero before rules 6.
    history: str
    # The number of the event.
    seq: int


class CoordinatorShare(TypedDict):
    """A coordinator's part of the transfers to one cluster."""

    # Its place among the coordinators, from 0.
    index: int
    # The number of other coordinators.
    others: int


class Countdown(TypedDict):
    """The state of a dead man's switch."""

    # When all open orders will be cancelled, in Unix milliseconds. Null if the switch is off.
    cancelTime: NotRequired[int | None]


class Executed(TypedDict):
    """The result of a request executed by this attempt or an earlier one."""

    # Why a cross-cluster transfer failed.
    Detail: NotRequired[str | None]
    # `success`. A cross-cluster transfer can also be `pending`, or `failed` if the destination rejected it. A
    # local rejection returns an HTTP error with a `code` instead.
    Status: str
    # The request's id, or the hold's id for a post or void sent without a `transaction_id`.
    Transaction_id: str
    # The amount transferred or reserved. For a multi-leg transfer, the sum of the credits.
    amount: NotRequired[str | None]
    # The resulting balances of the affected accounts that belong to the key's owner.
    balances: NotRequired[list[ResultingBalance]]
    # The currency of `amount` and `balances`.
    currency: NotRequired[str | None]
    # True if an earlier attempt was executed, so this one changed nothing.
    repeated: bool
    # The log position from which reads include this request.
    seq: int


class ExecutedGroup(TypedDict):
    """The result of a group executed by this attempt or an earlier one."""

    # True if an earlier attempt was executed, so this one changed nothing.
    repeated: bool
    # One for each operation.
    results: list[Executed]
    # The log position at which the whole group becomes visible to reads, atomically.
    seq: int


class Executions(TypedDict):
    """Executions."""

    # One execution for each side of a trade that belongs to this key or its participant.
    executions: list[Fill]
    # The next page's cursor: pass it as `before`, or as `after` if you used that. Null on the last page.
    next: NotRequired[str | None]


class FeeTier(TypedDict):
    """The fee rates of one tier, as fractions of a trade's value."""

    # The rate for resting orders. Negative for a rebate, which never exceeds the same trade's taker fee.
    makerFee: str
    # The rate for orders filled on entry or in an auction.
    takerFee: str


class Fill(TypedDict):
    """One side of a trade, as its owner sees it."""

    # The fee paid, in the instrument's currency.
    fee: NotRequired[str | None]
    # The trade id, shared by both sides.
    id: str
    # Whether the order was resting when it was filled; absent in auctions.
    maker: NotRequired[bool | None]
    # The order that was filled.
    orderId: str
    orderType: NotRequired[OrderType | None]
    # The trade price.
    price: str
    # The traded quantity.
    quantity: str
    # Buy or sell.
    side: Side
    # Whether the trade stands, was corrected or was busted.
    state: TradeState
    # The instrument's symbol.
    symbol: str
    # The trade time, in Unix milliseconds.
    time: int


class Funding(TypedDict):
    """A customer's funding account, and whether withdrawals are enabled."""

    # The account that gets deposits and pays withdrawals.
    account: str
    # Whether the customer has given bank details to the payment provider.
    canWithdraw: bool


class Group(TypedDict):
    """Operations that are executed atomically."""

    # The operations, in execution order. Each sees the effects of those before it.
    operations: list[GroupOperation]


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

    # The accounts that are numbered or have traded. The first is the default for orders.
    accounts: list[Account]
    # The owner's tier in the `feeTiers` of every instrument.
    feeTier: int


class Holds(TypedDict):
    """Open holds, the newest first."""

    # The holds.
    holds: list[TransferView]
    # The next page's cursor: pass it as `before`. Null on the last page.
    next: NotRequired[str | None]


class Key(TypedDict):
    """An API key."""

    # When the key expires, in Unix milliseconds. Null if it never does.
    expireTime: NotRequired[int | None]
    # The key's id.
    id: str
    # Whether the key is revoked.
    revoked: bool
    # The key's permissions: read, trade, transfer, withdraw, manage, keys.
    scopes: list[str]
    # The bearer token. It is returned only when the key is created, and is not stored.
    token: NotRequired[str | None]


class Keys(TypedDict):
    """The API keys of a participant."""

    # The keys, oldest first, excluding those configured in a web node's key file.
    keys: list[Key]
    # The `id` of the calling key.
    own: str


class KillSwitch(TypedDict):
    """A participant's own kill switch."""

    # True cancels all the participant's orders and rejects new ones. False allows new orders again.
    on: bool


class Leg(TypedDict):
    """One debit or credit of a multi-leg transfer."""

    # The account. A debited account must belong to the key's owner.
    account: str
    # The amount: positive for a credit, negative for a debit.
    amount: str


class LegView(TypedDict):
    """One account's part of a transfer."""

    # The account.
    account: str
    # The amount: positive for a credit, negative for a debit.
    amount: str
    # The account's cluster, if different from this one.
    cluster: NotRequired[str | None]


class LegsTransfer(TypedDict):
    """An atomic transfer between several accounts."""

    # A number for the client's own use.
    code: NotRequired[int | None]
    # The currency code.
    currency: str
    # The debits and credits, which must sum to zero.
    legs: list[Leg]
    # Client-defined key-value pairs, up to 1,024 bytes as JSON. They cannot be erased from the log. Requires
    # rules version 6.
    metadata: NotRequired[dict[str, Any] | None]
    # A client-defined reference: a UUID, 32 hexadecimal digits or, since rules version 7, any text up to 128
    # bytes.
    reference: NotRequired[str | None]
    # The request's id, used as its idempotency key.
    transaction_id: str
    value_date: NotRequired[Time | None]


class LimitsOf(TypedDict):
    """An account and its new limits."""

    # The account. It belongs to the key's owner.
    account: str
    # The currency whose limits are replaced.
    currency: str
    # The highest balance that a transfer may leave, counting incoming and outgoing holds. Default: no limit.
    max_balance: NotRequired[str | None]
    # The lowest available balance that a debit may leave. A negative value is a credit limit. Default: zero.
    min_balance: NotRequired[str | None]
    # The request's id, used as its idempotency key.
    transaction_id: NotRequired[str | None]


class LinkInstruction(TypedDict):
    """A step, and the condition under which it is executed."""

    # The other cluster.
    cluster: str
    # The event there on which the step depends. During a repair: the history of this cluster. For `link`: the
    # present link.
    relies_on: ClusterLink
    # What to do.
    step: LinkStep


class LinkListing(TypedDict):
    """The answer to a poll. All of it is as of one position."""

    # The name of this cluster.
    cluster: str
    # The clusters that the poll does not name, and for which transfers are open.
    other_clusters: list[str]
    # One for each partner of the poll, in its order.
    partners: list[PartnerListing]
    # The position.
    position: ClusterPosition


class LinkPoll(TypedDict):
    """A coordinator's question for the state of a cluster."""

    # The other clusters.
    partners: list[PartnerPoll]


class LinkStepResult(TypedDict):
    """The answer to a step."""

    # What has happened.
    outcome: LinkOutcome
    position: NotRequired[ClusterPosition | None]


class LinkStepResults(TypedDict):
    """The answers to steps, in their order."""

    # One for each step.
    results: list[LinkStepResult]


class LinkSteps(TypedDict):
    """Steps for one cluster. Each is executed or rejected by itself."""

    # The steps.
    steps: list[LinkInstruction]


class ListedTransfer(TypedDict):
    """An open transfer."""

    # The amount on hold.
    amount: str
    # The id under which the other cluster credits it.
    credit_id: str
    # A repair has booked it for a credit that the other cluster has already.
    is_repair: bool
    # The request, to be passed on unchanged.
    request: str
    # The event with which it was sent.
    seq: int


class Listing(TypedDict):
    """An instrument and its trading terms."""

    # The asset that a buyer receives; absent if it receives shares.
    base: NotRequired[str | None]
    # The quote currency, if the instrument settles on this exchange.
    currency: NotRequired[str | None]
    # Whether the instrument is delisted: it has no orders and stays closed.
    delisted: bool
    # The fee rates by tier, starting at 0. Tiers beyond the list use its last entry.
    feeTiers: list[FeeTier]
    # The highest price at which a new order can buy now, if there is such a limit.
    highestPrice: NotRequired[str | None]
    # The last trade price.
    lastPrice: NotRequired[str | None]
    # The lot size: quantities are multiples of it.
    lot: str
    # The lowest price at which a new order can sell now, if there is such a limit.
    lowestPrice: NotRequired[str | None]
    # The tier 0 fee for resting orders, as a fraction of the trade's value.
    makerFee: str
    # The lowest value of an order, if there is such a limit.
    minimumValue: NotRequired[str | None]
    # The current trading phase.
    phase: Phase
    # The number of decimal places in prices.
    priceDecimals: int
    # The number of decimal places in quantities.
    quantityDecimals: int
    # The instrument's symbol.
    symbol: str
    # The tier 0 fee for orders filled on entry or in an auction, as a fraction of the trade's value.
    takerFee: str
    # Whether this is a test instrument.
    test: bool
    # The tick size in the first band of `ticks`.
    tick: str
    # The tick table, by price.
    ticks: list[TickBand]


class Listings(TypedDict):
    """All instruments."""

    # The instruments, in the order in which they were defined.
    instruments: list[Listing]


class MetadataOf(TypedDict):
    """An account and its new metadata."""

    # The account. It belongs to the key's owner.
    account: str
    # Client-defined key-value pairs, up to 1,024 bytes as JSON. They cannot be erased from the log.
    metadata: dict[str, Any]
    # The request's id, used as its idempotency key.
    transaction_id: NotRequired[str | None]


class Movement(TypedDict):
    """A change of an account's money or shares."""

    # The account.
    account: str
    # The amount: positive for a credit, negative for a debit.
    amount: str
    # The currency, or the symbol of the shares.
    asset: str
    # The balance after the movement, including reserved amounts.
    balance: str
    # The movement's id. Later movements have higher ids.
    id: str
    # The time of the movement, in Unix milliseconds.
    time: int
    # The id of the trade that caused the movement, if any.
    tradeId: NotRequired[str | None]
    # The reason for the movement.
    type: MovementType


class Movements(TypedDict):
    """A page of changes to balances and positions."""

    # The changes.
    movements: list[Movement]
    # The next page's cursor: pass it as `before`, or as `after` if you used that. Null on the last page.
    next: NotRequired[str | None]


class NewAccount(TypedDict):
    """A new account."""

    # The account's name: up to 128 bytes, and not only digits.
    account: str
    # Client-defined key-value pairs, up to 1,024 bytes as JSON. They cannot be erased from the log. Requires
    # rules version 6.
    metadata: NotRequired[dict[str, Any] | None]
    # The request's id, used as its idempotency key.
    transaction_id: NotRequired[str | None]


class NewDeposit(TypedDict):
    """A deposit by card."""

    # The amount, as a decimal string.
    amount: str
    # The currency code.
    currency: str
    # Your id for the deposit, used as its idempotency key.
    id: str
    # Where the browser goes after the payment.
    returnUrl: NotRequired[str | None]


class NewHold(TypedDict):
    """Money to reserve for a transfer."""

    # The amount, as a positive decimal string.
    amount: str
    # A number for the client's own use.
    code: NotRequired[int | None]
    # The currency code.
    currency: str
    # The debit account. It belongs to the key's owner.
    from_account: str
    # Client-defined key-value pairs, up to 1,024 bytes as JSON. They cannot be erased from the log. Requires
    # rules version 6.
    metadata: NotRequired[dict[str, Any] | None]
    # A client-defined reference: a UUID, 32 hexadecimal digits or, since rules version 7, any text up to 128
    # bytes.
    reference: NotRequired[str | None]
    # Seconds until the hold expires and its money is released. Default: no expiry.
    timeout: NotRequired[int | None]
    # The credit account.
    to_account: str
    # The request's id, used as its idempotency key.
    transaction_id: str
    # Reserve the available funds if they are less than `amount`.
    up_to_available: NotRequired[bool | None]
    value_date: NotRequired[Time | None]


class NewKey(TypedDict):
    """A new API key."""

    expireTime: NotRequired[Time | None]
    # The new key's permissions: a subset of the calling key's scopes.
    scopes: list[str]


class NewLimits(TypedDict):
    """New limits of a balance."""

    # The currency whose limits are replaced.
    currency: str
    # The highest balance that a transfer may leave, counting incoming and outgoing holds. Default: no limit.
    max_balance: NotRequired[str | None]
    # The lowest available balance that a debit may leave. A negative value is a credit limit. Default: zero.
    min_balance: NotRequired[str | None]
    # The request's id, used as its idempotency key.
    transaction_id: NotRequired[str | None]


class NewMetadata(TypedDict):
    """Metadata that replaces all earlier metadata."""

    # Client-defined key-value pairs, up to 1,024 bytes as JSON. They cannot be erased from the log.
    metadata: dict[str, Any]
    # The request's id, used as its idempotency key.
    transaction_id: NotRequired[str | None]


class NewOnboarding(TypedDict):
    """A request for a link to the payment provider's form for bank details."""

    # Where the browser goes afterwards.
    returnUrl: str


class NewOrder(TypedDict):
    """A new order."""

    # The trading account's name or number. Default: the first account in `GET /v1/account`.
    account: NotRequired[str | None]
    # The order's value, excluding the fee. It is converted to a quantity, rounded down to whole lots.
    amount: NotRequired[str | None]
    # The client order id. It is also the idempotency key if no Idempotency-Key header is sent.
    clientOrderId: NotRequired[str | None]
    # The visible quantity of an iceberg order.
    displayQuantity: NotRequired[str | None]
    # Validate the order and estimate its cost without placing it.
    dryRun: NotRequired[bool | None]
    expireTime: NotRequired[Time | None]
    orderType: NotRequired[OrderType | None]
    # Reject the order if it would match on entry.
    postOnly: NotRequired[bool | None]
    # The limit price, for `limit` and `stopLimit`.
    price: NotRequired[str | None]
    # The order quantity. Give either this or `amount`.
    quantity: NotRequired[str | None]
    selfTradePrevention: NotRequired[SelfTradePrevention | None]
    # Buy or sell.
    side: Side
    # The trigger price, for `stop` and `stopLimit`.
    stopPrice: NotRequired[str | None]
    # The instrument's symbol.
    symbol: str
    timeInForce: NotRequired[Lasting | None]


class NewReversal(TypedDict):
    """A reversal. `code` and `reference` default to those of the original transfer."""

    # A number for the client's own use.
    code: NotRequired[int | None]
    # Client-defined key-value pairs, up to 1,024 bytes as JSON. They cannot be erased from the log. Requires
    # rules version 6.
    metadata: NotRequired[dict[str, Any] | None]
    # A client-defined reference: a UUID, 32 hexadecimal digits or, since rules version 7, any text up to 128
    # bytes.
    reference: NotRequired[str | None]
    value_date: NotRequired[Time | None]


class NewStatus(TypedDict):
    """A new status."""

    # The account's new status. `closed` is final.
    status: StatusName
    # The request's id, used as its idempotency key.
    transaction_id: NotRequired[str | None]


class NewWithdrawal(TypedDict):
    """A withdrawal to the customer's bank."""

    # The amount, as a decimal string.
    amount: str
    # The currency code.
    currency: str
    # Your id for the withdrawal, used as its idempotency key.
    id: str


class Onboarding(TypedDict):
    """The provider's form for bank details."""

    # A single-use link that expires after a few minutes.
    url: str


class OpenedAccount(TypedDict):
    """An account that was opened, now or before."""

    # The account's name.
    account: str
    # The balance in each currency that the account has ever held.
    balances: list[WalletBalance]
    # The current balance limits.
    limits: NotRequired[list[BalanceLimits]]
    # The current metadata, set by the account's owner.
    metadata: NotRequired[dict[str, Any] | None]
    # The cluster to which the account has moved, if any. Money still reserved here is in flight to it.
    moved_to: NotRequired[str | None]
    # The account's number, as used by operators.
    number: int
    # Whether transfers may currently overdraw the account.
    overdraft: bool
    # It was opened before.
    repeated: bool
    # A position in the log at which it exists.
    seq: int
    # The account's current status.
    status: StatusName


class Order(TypedDict):
    """An order's current state."""

    # The trading account's name or number.
    account: NotRequired[str | None]
    # The average fill price. Null if nothing is filled.
    averagePrice: NotRequired[str | None]
    cancelReason: NotRequired[CancelReason | None]
    # The client order id: the Idempotency-Key or `clientOrderId` sent with the order.
    clientOrderId: str
    # When the order was accepted, in Unix milliseconds.
    creationTime: int
    # When a `goodTillDate` order expires, in Unix milliseconds.
    expireTime: NotRequired[int | None]
    # The cumulative filled quantity.
    filledQuantity: str
    # The order id assigned by the exchange.
    id: str
    # The order type.
    orderType: OrderType
    # Whether the order is post-only: rejected if it would match on entry.
    postOnly: bool
    # The limit price, if any.
    price: NotRequired[str | None]
    # The total quantity, including the filled quantity.
    quantity: str
    # The quantity still open.
    remainingQuantity: str
    # The self-trade prevention mode.
    selfTradePrevention: SelfTradePrevention
    # Buy or sell.
    side: Side
    # The order's status.
    status: Status
    # The trigger price of a stop order.
    stopPrice: NotRequired[str | None]
    # The instrument's symbol.
    symbol: str
    # The time in force.
    timeInForce: TimeInForce


class Orders(TypedDict):
    """Orders."""

    # The next page's cursor: pass it as `before`, or as `after` if you used that. Null on the last page.
    next: NotRequired[str | None]
    # The orders.
    orders: list[Order]


class PartnerListing(TypedDict):
    """The part of the response to a coordinator's poll that concerns one other cluster."""

    # Whether more transfers follow.
    has_more: bool
    # Whether the log has `relies_on`. If not, it is lost, or this node has not applied it yet.
    has_position: bool
    link: NotRequired[ClusterLink | None]
    # `after` of the next poll.
    listed: int
    # Open transfers, the oldest first.
    sent: list[ListedTransfer]
    # The coordinator's share. When it changes, earlier transfers may be in it.
    share: CoordinatorShare
    # The number of transfers that are left out because they cannot be read now.
    unreadable: int


class PartnerPoll(TypedDict):
    """The part of a coordinator's poll that concerns one other cluster."""

    # List the open transfers to it after this position; none without this field.
    after: NotRequired[int | None]
    # The other cluster's name.
    cluster: str
    # A random number of the coordinator, which then gets only its share of them.
    coordinator: NotRequired[str | None]
    relies_on: NotRequired[ClusterPosition | None]


class Payment(TypedDict):
    """A deposit or a withdrawal."""

    # The amount, as a decimal string.
    amount: str
    # The currency code.
    currency: str
    # Your id for the deposit or withdrawal.
    id: str
    # Why the payment failed or is delayed.
    reason: NotRequired[str | None]
    # For a deposit: open, paid, failed. For a withdrawal: requested, pending, paid, refused, failed, returned.
    status: str
    # The payment page of a deposit.
    url: NotRequired[str | None]


class Position(TypedDict):
    """Shares of one instrument."""

    # The quantity held, including reserved shares. Negative for a short position.
    quantity: str
    # The instrument's symbol.
    symbol: str
    # The quantity reserved for open orders.
    withheld: str


class PostHold(TypedDict):
    """How much of a hold is transferred."""

    # The amount to post; the rest is released. Default: the full hold.
    amount: NotRequired[str | None]
    # The request's id, used as its idempotency key.
    transaction_id: NotRequired[str | None]


class PostOf(TypedDict):
    """The hold that is posted."""

    # The amount to post; the rest is released. Default: the full hold.
    amount: NotRequired[str | None]
    # The id of the hold.
    hold_id: NotRequired[str | None]
    # The request's idempotency key if `hold_id` is given; otherwise the hold's id.
    transaction_id: NotRequired[str | None]


class PostSentOf(TypedDict):
    """A cross-cluster transfer that the destination has credited."""

    # The transfer's `credit_id` from `GET /v1/wallet/sent`.
    credit_id: str


class Postings(TypedDict):
    """Changes of balances."""

    # A token to send with a later `after`, to detect whether a restore has undone these postings. Absent in a
    # single account's history.
    history: NotRequired[str | None]
    # The cluster to which the account has moved, if any. Later postings are in that cluster.
    moved_to: NotRequired[str | None]
    # The next page's cursor. Null on the last page.
    next: NotRequired[str | None]
    # The changes.
    postings: list[PostingView]


class Preview(TypedDict):
    """What a new order would do if it were placed now."""

    # The average price of the estimated fills.
    averagePrice: NotRequired[str | None]
    # The fee for the estimated fills.
    fee: str
    # The quantity that would fill immediately.
    filledQuantity: str
    # The unfilled quantity, which would stay open or be cancelled, depending on the time in force.
    remainingQuantity: str
    # The maximum funds needed: money including the fee for a buy, shares or the base asset for a sell.
    required: str
    # The currency or symbol of `required`.
    requiredAsset: str
    # The value of the estimated fills, excluding the fee.
    value: str
    # Human-readable warnings about the order.
    warnings: list[str]


class Problem(TypedDict):
    """An error response in the problem details format of RFC 9457."""

    # The machine-readable error code.
    code: Code
    # What is wrong, and what to do about it.
    detail: str
    # The field, parameter or header that caused the error, if any.
    field: NotRequired[str | None]
    # The position of the failed operation in its group, starting at 1.
    operation: NotRequired[int | None]
    # In the administration API, why the exchange rejected a command, such as `insufficientFunds`.
    reason: NotRequired[str | None]
    # The HTTP status.
    status: int


class ResultingBalance(TypedDict):
    """The balance of an account after a request."""

    # The account.
    account: str
    # The amount available to spend.
    available: str
    # The reserved amount. Absent for the `to_account` of a transfer or post, where it does not change.
    withheld: NotRequired[str | None]


class ReversalOf(TypedDict):
    """The transfer that is reversed."""

    # A number for the client's own use.
    code: NotRequired[int | None]
    # Client-defined key-value pairs, up to 1,024 bytes as JSON. They cannot be erased from the log. Requires
    # rules version 6.
    metadata: NotRequired[dict[str, Any] | None]
    # A client-defined reference: a UUID, 32 hexadecimal digits or, since rules version 7, any text up to 128
    # bytes.
    reference: NotRequired[str | None]
    # The id of the transfer to reverse.
    transaction_id: str
    value_date: NotRequired[Time | None]


class SentTransfer(TypedDict):
    """Money that is in flight to another cluster."""

    # The amount, as a decimal string.
    amount: str
    # The id under which the other cluster credits the money, and this one posts it.
    credit_id: str
    # The currency code.
    currency: str
    # The sending participant's number.
    participant: int
    # The transfer's log position (event sequence number).
    seq: int
    # When the transfer was sent, in Unix milliseconds.
    time: int
    # The credit account in the destination cluster.
    to_account: str
    # The destination cluster.
    to_cluster: str
    # The sender's id for the transfer.
    transaction_id: str


class SentTransfers(TypedDict):
    """Money in flight to other clusters."""

    # The name of this cluster.
    cluster: str
    # The transfers in flight, oldest first.
    sent: list[SentTransfer]


class ServerTime(TypedDict):
    """The time of this server."""

    # The server's time in ISO 8601 format.
    iso: str
    # Milliseconds since the Unix epoch.
    time: int


class StatusOf(TypedDict):
    """An account and its new status."""

    # The account. It belongs to the key's owner.
    account: str
    # The account's new status. `closed` is final.
    status: StatusName
    # The request's id, used as its idempotency key.
    transaction_id: NotRequired[str | None]


TickBand = TypedDict('TickBand', {'from': 'str', 'tick': 'str'})


class Ticker(TypedDict):
    """An instrument's market summary."""

    # The best ask's price and quantity.
    ask: NotRequired[list[str] | None]
    auction: NotRequired[Auction | None]
    # The best bid's price and quantity.
    bid: NotRequired[list[str] | None]
    # The 24-hour price change: `last` minus `open`.
    change: NotRequired[str | None]
    # The 24-hour price change, as a percentage of `open`.
    changePercent: NotRequired[str | None]
    # The highest price of the last 24 hours.
    high: NotRequired[str | None]
    # The price of the last trade.
    last: NotRequired[str | None]
    # The lowest price of the last 24 hours.
    low: NotRequired[str | None]
    # The first price of the last 24 hours. The window advances every 5 minutes.
    open: NotRequired[str | None]
    # The current trading phase.
    phase: Phase
    # The instrument.
    symbol: str
    # The time of this summary, in Unix milliseconds.
    time: int
    # The quantity traded in the last 24 hours.
    volume: str


class Tickers(TypedDict):
    """Market summaries of instruments."""

    # One ticker for each instrument, or only for the requested symbol.
    tickers: list[Ticker]


class Trade(TypedDict):
    """A trade as published to all clients."""

    # The trade id. Later trades have higher ids.
    id: str
    # The trade price.
    price: str
    # The traded quantity.
    quantity: str
    # Whether the trade stands, was corrected or was busted.
    state: TradeState
    taker: NotRequired[Side | None]
    # The trade time, in Unix milliseconds.
    time: int


class Trades(TypedDict):
    """Trades."""

    # The next page's cursor: pass it as `before`, or as `after` if you used that. Null on the last page.
    next: NotRequired[str | None]
    # The trades.
    trades: list[Trade]


class TransitEntries(TypedDict):
    """A page of the entries of a transit account."""

    # The oldest first. There may be none although more follow.
    entries: list[TransitEntry]
    # Whether more follow.
    has_more: bool
    # `after` of the next page.
    listed: int
    # The position as of which they were read.
    position: ClusterPosition


class TransitEntry(TypedDict):
    """Money that has passed a transit account."""

    # The amount.
    amount: str
    # The id of the credit.
    credit_id: str
    # The currency.
    currency: str
    # The kind of the entry.
    kind: TransitEntryKind
    # The request. Null for a credit from before the clusters were linked.
    request: NotRequired[str | None]
    # The credit account.
    to_account: str


class VoidHold(TypedDict):
    """The release of a hold."""

    # The request's id, used as its idempotency key.
    transaction_id: NotRequired[str | None]


class VoidOf(TypedDict):
    """The hold that is voided."""

    # The id of the hold.
    hold_id: NotRequired[str | None]
    # The request's idempotency key if `hold_id` is given; otherwise the hold's id.
    transaction_id: NotRequired[str | None]


class VoidSent(TypedDict):
    """Why the other cluster has rejected the money."""

    refusal: NotRequired[Code | None]


class WalletAccount(TypedDict):
    """An account of the ledger."""

    # The account's name.
    account: str
    # The balance in each currency that the account has ever held.
    balances: list[WalletBalance]
    # The current balance limits.
    limits: NotRequired[list[BalanceLimits]]
    # The current metadata, set by the account's owner.
    metadata: NotRequired[dict[str, Any] | None]
    # The cluster to which the account has moved, if any. Money still reserved here is in flight to it.
    moved_to: NotRequired[str | None]
    # The account's number, as used by operators.
    number: int
    # Whether transfers may currently overdraw the account.
    overdraft: bool
    # The account's current status.
    status: StatusName


class WalletAccounts(TypedDict):
    """Accounts, the newest first."""

    # The accounts.
    accounts: list[WalletAccount]
    # The next page's cursor: pass it as `before`. Null on the last page.
    next: NotRequired[str | None]


class WalletBalance(TypedDict):
    """An account's money in one currency."""

    # The amount available to spend.
    available: str
    # Total credits. `credits` minus `debits` equals `available` plus `withheld`.
    credits: NotRequired[str | None]
    # The currency code.
    currency: str
    # Total debits; holds count once posted. Absent for a trading account, and while the web node lacks the
    # history to compute the total.
    debits: NotRequired[str | None]
    # The amount reserved for open orders and holds.
    withheld: str


class Client:
    """Calls the exchange at an address such as http://127.0.0.1:8080. Orders and accounts need a token."""

    def __init__(self, address: str, token: str | None = None, timeout: float = 10) -> None:
        self.address, self.token, self.timeout = address.rstrip("/"), token, timeout

    def _call(self, method: str, path: str, query: dict[str, Any] | None = None, key: str | None = None, body: Any = None) -> Any:
        query = {name: value for name, value in (query or {}).items() if value is not None}
        headers = {"Content-Type": "application/json"}
        if self.token is not None:
            headers["Authorization"] = f"Bearer {self.token}"
        if key is not None:
            headers["Idempotency-Key"] = key
        url = self.address + path + ("?" + urlencode(query) if query else "")
        data = None if body is None else json.dumps(body).encode()
        try:
            with urlopen(Request(url, data, headers, method=method), timeout=self.timeout) as response:
                return json.load(response)
        except HTTPError as error:
            retry_after = error.headers.get("Retry-After")
            raise ApiError(json.load(error), int(retry_after) if retry_after else None) from None

    def get_account(self) -> Holdings:
        """Shows balances and positions."""
        return self._call("GET", "/v1/account")

    def list_executions(self, *, symbol: str | None = None, order_id: str | None = None, start_time: Time | None = None, end_time: Time | None = None, limit: int | None = None, before: str | None = None, after: str | None = None) -> Executions:
        """Lists executions, of any day."""
        return self._call("GET", "/v1/execution", {"symbol": symbol, "orderId": order_id, "startTime": start_time, "endTime": end_time, "limit": limit, "before": before, "after": after})

    def get_funding(self) -> Funding:
        """Shows whether the key's owner can deposit and withdraw."""
        return self._call("GET", "/v1/funding")

    def create_deposit(self, body: NewDeposit) -> Payment:
        """Begins a deposit by card. It needs the scope `transfer`."""
        return self._call("POST", "/v1/funding/deposits", body=body)

    def get_deposit(self, id: str) -> Payment:
        """Shows a deposit."""
        return self._call("GET", f"/v1/funding/deposits/{quote(id, safe='')}")

    def create_onboarding(self, body: NewOnboarding) -> Onboarding:
        """Opens the provider's form for the bank details. It needs the scope `withdraw`."""
        return self._call("POST", "/v1/funding/onboarding", body=body)

    def create_withdrawal(self, body: NewWithdrawal) -> Payment:
        """Pays money out to the customer's bank. It needs the scope `withdraw`."""
        return self._call("POST", "/v1/funding/withdrawals", body=body)

    def get_withdrawal(self, id: str) -> Payment:
        """Shows a withdrawal."""
        return self._call("GET", f"/v1/funding/withdrawals/{quote(id, safe='')}")

    def list_keys(self) -> Keys:
        """Lists the API keys of the key's participant."""
        return self._call("GET", "/v1/keys")

    def create_key(self, body: NewKey) -> Key:
        """Creates an API key. It needs the scope `keys`."""
        return self._call("POST", "/v1/keys", body=body)

    def revoke_key(self, id: str) -> Key:
        """Revokes an API key for good. It needs the scope `keys`. The key's open orders stay."""
        return self._call("DELETE", f"/v1/keys/{quote(id, safe='')}")

    def list_candles(self, symbol: str, resolution: Stretch, *, start_time: Time | None = None, end_time: Time | None = None, after: Time | None = None, limit: int | None = None) -> Candles:
        """Lists candles, of any day."""
        return self._call("GET", "/v1/marketdata/candles", {"symbol": symbol, "resolution": resolution, "startTime": start_time, "endTime": end_time, "after": after, "limit": limit})

    def list_instruments(self, *, include_delisted: bool | None = None) -> Listings:
        """Lists the instruments."""
        return self._call("GET", "/v1/marketdata/instruments", {"includeDelisted": include_delisted})

    def get_book(self, symbol: str, *, depth: int | None = None) -> Book:
        """Shows an order book, aggregated by price level."""
        return self._call("GET", "/v1/marketdata/orderBook/L2", {"symbol": symbol, "depth": depth})

    def list_tickers(self, *, symbol: str | None = None, include_delisted: bool | None = None) -> Tickers:
        """Gives the last price, the best bid and ask, and the statistics of 24 hours."""
        return self._call("GET", "/v1/marketdata/ticker", {"symbol": symbol, "includeDelisted": include_delisted})

    def list_trades(self, symbol: str, *, start_time: Time | None = None, end_time: Time | None = None, limit: int | None = None, before: str | None = None, after: str | None = None) -> Trades:
        """Lists trades, of any day."""
        return self._call("GET", "/v1/marketdata/trades", {"symbol": symbol, "startTime": start_time, "endTime": end_time, "limit": limit, "before": before, "after": after})

    def list_movements(self, *, type: MovementType | None = None, include: str | None = None, start_time: Time | None = None, end_time: Time | None = None, limit: int | None = None, before: str | None = None, after: str | None = None) -> Movements:
        """Lists deposits, withdrawals, transfers, trades and fees, of any day."""
        return self._call("GET", "/v1/movement", {"type": type, "include": include, "startTime": start_time, "endTime": end_time, "limit": limit, "before": before, "after": after})

    def list_orders(self, *, status: OrderFilter | None = None, symbol: str | None = None, start_time: Time | None = None, end_time: Time | None = None, limit: int | None = None, before: str | None = None, after: str | None = None) -> Orders:
        """Lists orders."""
        return self._call("GET", "/v1/order", {"status": status, "symbol": symbol, "startTime": start_time, "endTime": end_time, "limit": limit, "before": before, "after": after})

    def place_order(self, body: NewOrder, *, idempotency_key: str | None = None) -> Order:
        """Enters an order."""
        return self._call("POST", "/v1/order", key=idempotency_key, body=body)

    def cancel_all_orders(self, *, symbol: str | None = None, idempotency_key: str | None = None) -> CancelledAll:
        """Cancels all open orders."""
        return self._call("DELETE", "/v1/order", {"symbol": symbol}, key=idempotency_key)

    def batch_orders(self, body: Batch) -> BatchResults:
        """Carries out several requests."""
        return self._call("POST", "/v1/order/batch", body=body)

    def get_order_by_client_order_id(self, client_order_id: str) -> Order:
        """Shows an order by its client order id."""
        return self._call("GET", f"/v1/order/byClientOrderId/{quote(client_order_id, safe='')}")

    def change_order_by_client_order_id(self, client_order_id: str, body: Change, *, idempotency_key: str | None = None) -> Order:
        """Changes an order by its client order id."""
        return self._call("PUT", f"/v1/order/byClientOrderId/{quote(client_order_id, safe='')}", key=idempotency_key, body=body)

    def cancel_order_by_client_order_id(self, client_order_id: str, *, idempotency_key: str | None = None) -> Order:
        """Cancels an order by its client order id."""
        return self._call("DELETE", f"/v1/order/byClientOrderId/{quote(client_order_id, safe='')}", key=idempotency_key)

    def cancel_all_orders_after(self, body: CancelAllAfter) -> Countdown:
        """Sets a dead man's switch, which cancels all open orders unless renewed within the timeout."""
        return self._call("POST", "/v1/order/cancelAllAfter", body=body)

    def get_order(self, id: str) -> Order:
        """Shows an order."""
        return self._call("GET", f"/v1/order/{quote(id, safe='')}")

    def change_order(self, id: str, body: Change, *, idempotency_key: str | None = None) -> Order:
        """Changes an order. It keeps its place in the book if only its quantity falls."""
        return self._call("PUT", f"/v1/order/{quote(id, safe='')}", key=idempotency_key, body=body)

    def cancel_order(self, id: str, *, idempotency_key: str | None = None) -> Order:
        """Cancels an order."""
        return self._call("DELETE", f"/v1/order/{quote(id, safe='')}", key=idempotency_key)

    def list_participant_executions(self, *, symbol: str | None = None, order_id: str | None = None, start_time: Time | None = None, end_time: Time | None = None, limit: int | None = None, before: str | None = None, after: str | None = None) -> Executions:
        """Lists the executions of all keys and sessions of the key's participant, of any day."""
        return self._call("GET", "/v1/participant/execution", {"symbol": symbol, "orderId": order_id, "startTime": start_time, "endTime": end_time, "limit": limit, "before": before, "after": after})

    def turn_kill_switch(self, body: KillSwitch) -> CancelledAll:
        """Turns the participant's own kill switch on or off."""
        return self._call("POST", "/v1/participant/killSwitch", body=body)

    def list_participant_orders(self, *, status: OrderFilter | None = None, symbol: str | None = None, start_time: Time | None = None, end_time: Time | None = None, limit: int | None = None, before: str | None = None, after: str | None = None) -> Orders:
        """Lists the orders of all keys and sessions of the key's participant."""
        return self._call("GET", "/v1/participant/order", {"status": status, "symbol": symbol, "startTime": start_time, "endTime": end_time, "limit": limit, "before": before, "after": after})

    def cancel_participant_orders(self) -> CancelledAll:
        """Cancels the open orders of all keys and sessions of the key's participant."""
        return self._call("DELETE", "/v1/participant/order")

    def cancel_participant_order(self, id: str) -> CancelledAll:
        """Cancels an order of any key or session of the key's participant."""
        return self._call("DELETE", f"/v1/participant/order/{quote(id, safe='')}")

    def get_time(self) -> ServerTime:
        """Gives the server's time."""
        return self._call("GET", "/v1/time")

    def list_wallet_accounts(self, *, prefix: str | None = None, limit: int | None = None, before: str | None = None, at: Time | None = None, seq: str | None = None, min_seq: str | None = None, consistent: bool | None = None) -> WalletAccounts:
        """Lists the accounts of this key's owner."""
        return self._call("GET", "/v1/wallet/accounts", {"prefix": prefix, "limit": limit, "before": before, "at": at, "seq": seq, "min_seq": min_seq, "consistent": consistent})

    def open_wallet_account(self, body: NewAccount) -> OpenedAccount:
        """Opens an account."""
        return self._call("POST", "/v1/wallet/accounts", body=body)

    def get_wallet_account(self, account: str, *, at: Time | None = None, seq: str | None = None, min_seq: str | None = None, consistent: bool | None = None) -> WalletAccount:
        """Shows an account, at present or at a past moment."""
        return self._call("GET", f"/v1/wallet/accounts/{quote(account, safe='')}", {"at": at, "seq": seq, "min_seq": min_seq, "consistent": consistent})

    def list_wallet_history(self, account: str, *, start_time: Time | None = None, end_time: Time | None = None, limit: int | None = None, before: str | None = None, min_seq: str | None = None, consistent: bool | None = None) -> Postings:
        """Lists the changes of an account's balances."""
        return self._call("GET", f"/v1/wallet/accounts/{quote(account, safe='')}/history", {"startTime": start_time, "endTime": end_time, "limit": limit, "before": before, "min_seq": min_seq, "consistent": consistent})

    def set_wallet_account_limits(self, account: str, body: NewLimits, *, idempotency_key: str | None = None) -> Executed:
        """Replaces the limits of a balance. The key needs `manage_accounts`."""
        return self._call("POST", f"/v1/wallet/accounts/{quote(account, safe='')}/limits", key=idempotency_key, body=body)

    def set_wallet_account_metadata(self, account: str, body: NewMetadata, *, idempotency_key: str | None = None) -> Executed:
        """Replaces the metadata of an account."""
        return self._call("POST", f"/v1/wallet/accounts/{quote(account, safe='')}/metadata", key=idempotency_key, body=body)

    def set_wallet_account_status(self, account: str, body: NewStatus, *, idempotency_key: str | None = None) -> Executed:
        """Freezes, reopens or closes an account. The key needs `manage_accounts`."""
        return self._call("POST", f"/v1/wallet/accounts/{quote(account, safe='')}/status", key=idempotency_key, body=body)

    def transfer_balance(self, body: BalanceTransfer, *, idempotency_key: str | None = None) -> Executed:
        """Transfers money from one account to another, here or in another cluster."""
        return self._call("POST", "/v1/wallet/balance_transfer", key=idempotency_key, body=body)

    def bulk_transfers(self, body: Bulk) -> BulkResults:
        """Executes many requests to the ledger."""
        return self._call("POST", "/v1/wallet/bulk", body=body)

    def execute_group(self, body: Group) -> ExecutedGroup:
        """Executes operations atomically."""
        return self._call("POST", "/v1/wallet/groups", body=body)

    def list_holds(self, *, account: str | None = None, to_account: str | None = None, limit: int | None = None, before: str | None = None, min_seq: str | None = None, consistent: bool | None = None) -> Holds:
        """Lists the open holds that this key's owner has placed, or those towards one of its accounts."""
        return self._call("GET", "/v1/wallet/holds", {"account": account, "to_account": to_account, "limit": limit, "before": before, "min_seq": min_seq, "consistent": consistent})

    def hold_balance(self, body: NewHold, *, idempotency_key: str | None = None) -> Executed:
        """Reserves money for a transfer."""
        return self._call("POST", "/v1/wallet/holds", key=idempotency_key, body=body)

    def post_hold(self, transaction_id: str, body: PostHold | None = None, *, idempotency_key: str | None = None) -> Executed:
        """Transfers reserved money, or a part of it."""
        return self._call("POST", f"/v1/wallet/holds/{quote(transaction_id, safe='')}/post", key=idempotency_key, body=body)

    def void_hold(self, transaction_id: str, body: VoidHold | None = None, *, idempotency_key: str | None = None) -> Executed:
        """Releases reserved money."""
        return self._call("POST", f"/v1/wallet/holds/{quote(transaction_id, safe='')}/void", key=idempotency_key, body=body)

    def list_transit_entries(self, cluster: str, *, after: str | None = None) -> TransitEntries:
        """Lists what the transit account of another cluster has posted, credited and returned."""
        return self._call("GET", "/v1/wallet/links/entries", {"cluster": cluster, "after": after})

    def poll_links(self, body: LinkPoll) -> LinkListing:
        """Shows this cluster's position, its links to other clusters, and its open transfers to them."""
        return self._call("POST", "/v1/wallet/links/poll", body=body)

    def execute_link_steps(self, body: LinkSteps) -> LinkStepResults:
        """Executes steps of transfers between clusters, and of repairs. Needs rules 6."""
        return self._call("POST", "/v1/wallet/links/steps", body=body)

    def list_wallet_postings(self, *, after: str | None = None, start_time: Time | None = None, end_time: Time | None = None, account: str | None = None, code: int | None = None, reference: str | None = None, include: str | None = None, limit: int | None = None, min_seq: str | None = None, consistent: bool | None = None, history: str | None = None) -> Postings:
        """Lists or searches the changes of all accounts of this key's owner, in the order of the log."""
        return self._call("GET", "/v1/wallet/postings", {"after": after, "startTime": start_time, "endTime": end_time, "account": account, "code": code, "reference": reference, "include": include, "limit": limit, "min_seq": min_seq, "consistent": consistent, "history": history})

    def list_sent_money(self, *, after: str | None = None, limit: int | None = None) -> SentTransfers:
        """Lists the money in flight to other clusters through accounts of this key's owner."""
        return self._call("GET", "/v1/wallet/sent", {"after": after, "limit": limit})

    def post_sent_money(self, credit_id: str) -> Executed:
        """Posts a transfer that has arrived in another cluster to that cluster's transit account."""
        return self._call("POST", f"/v1/wallet/sent/{quote(credit_id, safe='')}/post")

    def void_sent_money(self, credit_id: str, body: VoidSent | None = None) -> Executed:
        """Releases money that another cluster has rejected."""
        return self._call("POST", f"/v1/wallet/sent/{quote(credit_id, safe='')}/void", body=body)

    def transfer_legs(self, body: LegsTransfer, *, idempotency_key: str | None = None) -> Executed:
        """Transfers money between several accounts at once."""
        return self._call("POST", "/v1/wallet/transfers", key=idempotency_key, body=body)

    def get_transfer(self, transaction_id: str, *, min_seq: str | None = None, consistent: bool | None = None) -> TransferView:
        """Shows a request's outcome."""
        return self._call("GET", f"/v1/wallet/transfers/{quote(transaction_id, safe='')}", {"min_seq": min_seq, "consistent": consistent})

    def cancel_transfer(self, transaction_id: str) -> TransferView:
        """Blocks future requests with this id, and shows the outcome if one was already executed."""
        return self._call("DELETE", f"/v1/wallet/transfers/{quote(transaction_id, safe='')}")

    def reverse_transfer(self, transaction_id: str, body: NewReversal | None = None) -> Executed:
        """Reverses a transfer or a posted hold, at most once."""
        return self._call("POST", f"/v1/wallet/transfers/{quote(transaction_id, safe='')}/reverse", body=body)
