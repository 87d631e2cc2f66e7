"""A typed client for Lockstep, which needs nothing but Python 3.11. Written by generate.py; do not edit it."""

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
Code: TypeAlias = 'Literal["malformedRequest", "missingField", "repeatedField", "unknownField", "invalidField", "invalidTime", "notFound", "methodNotAllowed", "requestTimeout", "bodyTooLarge", "headTooLarge", "unauthorized", "tooManyRequests", "requestInProgress", "idempotencyKeyReused", "tradingDayEnded", "notCurrent", "exchangeUnreachable", "exchangeBusy", "outcomeUnknown", "historyUnavailable", "historyRemoved", "historyLost", "nothingToDo", "unknownSymbol", "unknownOrder", "orderFinished", "orderChanged", "unsupportedOrder", "tradingPhase", "zeroQuantity", "offLot", "quantityTooLarge", "quantityBelowFilled", "priceNotPositive", "offTick", "priceTooLarge", "outsideBands", "outsideCollar", "wouldMatch", "invalidStopPrice", "invalidDisplayQuantity", "insufficientFunds", "insufficientShares", "orderQuantityLimit", "orderValueLimit", "positionLimit", "dayVolumeLimit", "openOrdersLimit", "notPermitted", "notVerified", "tradingStopped", "unknownAccount", "accountExists", "accountStatus", "accountMoved", "unknownCurrency", "unknownCluster", "tooManyDecimals", "unbalanced", "unknownTransfer", "holdFinished", "transactionIdReused", "accountInUse", "maxBalanceExceeded", "creditNotPermitted", "statusSetByOperator", "transitAccount", "reservedName", "linkChanged", "invalidGroup", "groupFailed", "notReversible", "alreadyReversed", "rejected"]'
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

    # Its money.
    balances: list[Balance]
    # Its name, or its number if it has none.
    id: str
    # Its shares.
    positions: list[Position]


class Annotations(TypedDict):
    """What a request has said beyond its accounts and amounts."""

    # The caller's own strings. Only the participant that has sent the request sees them.
    metadata: NotRequired[dict[str, Any] | None]
    # Id of the transfer that has reversed this one.
    reversed_by: NotRequired[str | None]
    # Id of the transfer that this one reverses.
    reverses: NotRequired[str | None]
    # For when it counts in the caller's books, in milliseconds since the Unix epoch.
    value_date: NotRequired[int | None]


class Auction(TypedDict):
    """An auction as it would end now."""

    # It ends at this time or at a random moment soon after, unless it is extended.
    earliestEnd: NotRequired[int | None]
    # How much would stay unfilled of the orders that accept this price.
    imbalanceQuantity: str
    imbalanceSide: NotRequired[Side | None]
    # How much would trade.
    matchedQuantity: str
    # The indicative price; null if nothing would trade.
    price: NotRequired[str | None]
    reason: NotRequired[CallReason | None]


class Balance(TypedDict):
    """Money in one currency."""

    # What can be spent.
    available: str
    # Which one.
    currency: str
    # What is reserved for open orders and holds.
    withheld: str


class BalanceLimits(TypedDict):
    """The limits that the owner has set for a balance."""

    # Which money.
    currency: str
    # No transfer takes the whole balance above this.
    max_balance: NotRequired[str | None]
    # No payment takes the available money below this.
    min_balance: NotRequired[str | None]


class BalanceTransfer(TypedDict):
    """A transfer between two accounts."""

    # How much, above zero.
    amount: str
    # A number for the client's own use.
    code: NotRequired[int | None]
    # Which money.
    currency: str
    # The debit account. It belongs to the key's owner.
    from_account: str
    # Strings for the client's own use, up to 1,024 bytes as JSON. They stay in the log and cannot be erased.
    # Rules 6.
    metadata: NotRequired[dict[str, Any] | None]
    # For the client's own use: a UUID or 32 hexadecimal digits, or from rules 7 any text of up to 128 bytes.
    reference: NotRequired[str | None]
    # The credit account.
    to_account: str
    # The cluster that has it, if that is another one.
    to_cluster: NotRequired[str | None]
    # The client's name for the request: up to 128 bytes. It is executed once.
    transaction_id: str
    # Transfer what is available, if that is less. Not to another cluster.
    up_to_available: NotRequired[bool | None]
    value_date: NotRequired[Time | None]


class Bar(TypedDict):
    """What was traded in a stretch of time; stretches without a trade have none."""

    # The last.
    close: str
    # The highest.
    high: str
    # The lowest.
    low: str
    # The first price.
    open: str
    # Where it begins.
    time: int
    # How much was traded.
    volume: str


class Batch(TypedDict):
    """Requests that are carried out together."""

    # Those about the same order take effect in this order. Others do not wait for each other.
    requests: list[BatchRequest]


class BatchRequest(TypedDict):
    """One request: exactly one of its fields is there."""

    cancel: NotRequired[CancelOf | None]
    cancelAll: NotRequired[CancelAllOf | None]
    cancelAllAfter: NotRequired[CancelAllAfter | None]
    change: NotRequired[ChangeOf | None]
    place: NotRequired[NewOrder | None]


class BatchResult(TypedDict):
    """The answer to one request of a batch: its fields depend on the request."""

    # When all open orders are cancelled, if a switch was turned on.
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
    """A book by price."""

    # Prices and quantities, the best first.
    asks: list[list[str]]
    # Prices and quantities, the best first.
    bids: list[list[str]]
    # The last event that it takes into account: as in the channel of the book.
    seq: int
    # Whose it is.
    symbol: str


class Bulk(TypedDict):
    """Requests to the ledger."""

    # They are executed in this order, each by itself.
    requests: list[BulkRequest]


class BulkRequest(TypedDict):
    """One request: exactly one of its fields is there."""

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

    # The name of this change: it is done once.
    idempotencyKey: NotRequired[str | None]
    # Only those of this symbol.
    symbol: NotRequired[str | None]


class CancelOf(TypedDict):
    """The cancel of an order. It has an `id` or a `clientOrderId`."""

    # The client's id of the order.
    clientOrderId: NotRequired[str | None]
    # The order's id.
    id: NotRequired[str | None]
    # The name of this cancel: it is done once.
    idempotencyKey: NotRequired[str | None]


class CancelledAll(TypedDict):
    """How many orders were cancelled."""

    # Their number.
    cancelled: int


class Candles(TypedDict):
    """Candles, the oldest first."""

    # The candles.
    candles: list[Bar]


class Change(TypedDict):
    """What is to be changed of an order. At least one field is there."""

    # The new limit.
    price: NotRequired[str | None]
    # The new quantity, what is filled included.
    quantity: NotRequired[str | None]
    # The new stop price.
    stopPrice: NotRequired[str | None]


class ChangeOf(TypedDict):
    """The change of an order. It has an `id` or a `clientOrderId`."""

    # The client's id of the order.
    clientOrderId: NotRequired[str | None]
    # The order's id.
    id: NotRequired[str | None]
    # The name of this change: it is done once.
    idempotencyKey: NotRequired[str | None]
    # The new limit.
    price: NotRequired[str | None]
    # The new quantity, what is filled included.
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

    # When all open orders are cancelled; null if the switch is off.
    cancelTime: NotRequired[int | None]


class Executed(TypedDict):
    """A request that was executed, now or before."""

    # Why it has failed.
    Detail: NotRequired[str | None]
    # `success`; for another cluster also `pending`, and `failed` if it has rejected the money. A rejection here
    # has another HTTP status, and a `code`.
    Status: str
    # The id of the request. For a post or void without a `transaction_id` of its own: that of the hold.
    Transaction_id: str
    # What was moved or reserved. Of legs: the sum that was received.
    amount: NotRequired[str | None]
    # The balances right after it, of the accounts of the key's owner that it has changed.
    balances: NotRequired[list[ResultingBalance]]
    # The currency of `amount` and `balances`.
    currency: NotRequired[str | None]
    # It was executed before, and not again.
    repeated: bool
    # The position in the log from which reads show its effect.
    seq: int


class ExecutedGroup(TypedDict):
    """A group that was executed, now or before."""

    # It was executed before, and not again.
    repeated: bool
    # One for each operation.
    results: list[Executed]
    # The position in the log from which reads show all its effects. Before it they show none.
    seq: int


class Executions(TypedDict):
    """Executions."""

    # One for each side of a trade that is this key's, or its participant's.
    executions: list[Fill]
    # Where the next page begins (`before`, or `after` if the request had that); absent on the last one.
    next: NotRequired[str | None]


class FeeTier(TypedDict):
    """The fees of the participants in one tier, as shares of a trade's value."""

    # Of an order that rested; below zero for a rebate, which is never more than the taker's fee in the same
    # trade.
    makerFee: str
    # Of an order that was filled on entry or in an auction.
    takerFee: str


class Fill(TypedDict):
    """One side of a trade, as its owner sees it."""

    # The fee that was paid, in the money of the instrument.
    fee: NotRequired[str | None]
    # The trade; the other side has the same.
    id: str
    # Whether the order was resting when it was filled; absent in auctions.
    maker: NotRequired[bool | None]
    # The order that was filled.
    orderId: str
    orderType: NotRequired[OrderType | None]
    # At which price.
    price: str
    # How much.
    quantity: str
    # Buy or sell.
    side: Side
    # What became of it.
    state: TradeState
    # What was traded.
    symbol: str
    # When.
    time: int


class Funding(TypedDict):
    """What a customer can do."""

    # The account that gets deposits and pays withdrawals.
    account: str
    # The customer has given the provider its bank details.
    canWithdraw: bool


class Group(TypedDict):
    """Operations that are executed all or not at all."""

    # In this order. Each sees the effects of those before it.
    operations: list[GroupOperation]


class GroupOperation(TypedDict):
    """One operation: exactly one of its fields is there."""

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
    """What the owner of a key has."""

    # Those that have a number or have traded. Orders that name no account are for the first one.
    accounts: list[Account]
    # The owner's tier in the `feeTiers` of every instrument.
    feeTier: int


class Holds(TypedDict):
    """Open holds, the newest first."""

    # The holds.
    holds: list[TransferView]
    # Where the next page begins (`before`); absent on the last one.
    next: NotRequired[str | None]


class Key(TypedDict):
    """An API key."""

    # When it expires, if it does.
    expireTime: NotRequired[int | None]
    # Its number.
    id: str
    # It was revoked.
    revoked: bool
    # What it may do: read, trade, transfer, withdraw, manage, keys.
    scopes: list[str]
    # Only in the answer that creates it: what its owner sends. It is stored nowhere.
    token: NotRequired[str | None]


class Keys(TypedDict):
    """The API keys of a participant."""

    # The oldest first. Keys in a web node's file are not among them.
    keys: list[Key]
    # The `id` of the key that asks.
    own: str


class KillSwitch(TypedDict):
    """A participant's own kill switch."""

    # True cancels all its orders and rejects new ones. False allows them again.
    on: bool


class Leg(TypedDict):
    """One account's part."""

    # The account. Those that pay belong to the key's owner.
    account: str
    # What it receives; below zero: what it pays.
    amount: str


class LegView(TypedDict):
    """One account's part of a transfer."""

    # The account.
    account: str
    # What it receives; below zero: what it pays.
    amount: str
    # Its cluster, if that is another one.
    cluster: NotRequired[str | None]


class LegsTransfer(TypedDict):
    """A transfer between several accounts at once."""

    # A number for the client's own use.
    code: NotRequired[int | None]
    # Which money.
    currency: str
    # What each account receives. The amounts add up to zero.
    legs: list[Leg]
    # Strings for the client's own use, up to 1,024 bytes as JSON. They stay in the log and cannot be erased.
    # Rules 6.
    metadata: NotRequired[dict[str, Any] | None]
    # For the client's own use: a UUID or 32 hexadecimal digits, or from rules 7 any text of up to 128 bytes.
    reference: NotRequired[str | None]
    # The client's name for the request. It is executed once.
    transaction_id: str
    value_date: NotRequired[Time | None]


class LimitsOf(TypedDict):
    """An account and its new limits."""

    # The account. It belongs to the key's owner.
    account: str
    # The currency whose limits are replaced.
    currency: str
    # No transfer takes the balance above this, holds in both directions included. No limit without this field.
    max_balance: NotRequired[str | None]
    # No payment takes the available balance below this; below zero it is a credit limit. Zero without this
    # field.
    min_balance: NotRequired[str | None]
    # The client's name for the request. It is executed once.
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
    """What can be traded."""

    # The asset that a buyer receives; absent if it receives shares.
    base: NotRequired[str | None]
    # The currency that it is paid in, if it is here.
    currency: NotRequired[str | None]
    # It has no orders, and stays closed.
    delisted: bool
    # The fees by tier, from 0 on. Participants in a higher tier pay those of the last one.
    feeTiers: list[FeeTier]
    # The highest price at which a new order can buy now, if there is such a limit.
    highestPrice: NotRequired[str | None]
    # The price of its last trade.
    lastPrice: NotRequired[str | None]
    # Quantities are multiples of this.
    lot: str
    # The lowest price at which a new order can sell now, if there is such a limit.
    lowestPrice: NotRequired[str | None]
    # The fee of an order that rested before it was filled, as a share of the trade's value.
    makerFee: str
    # The lowest value of an order, if there is such a limit.
    minimumValue: NotRequired[str | None]
    # The phase of trading that it is in.
    phase: Phase
    # Digits after the decimal point of its prices.
    priceDecimals: int
    # Digits after the decimal point of its quantities.
    quantityDecimals: int
    # Its symbol.
    symbol: str
    # The fee of an order that was filled on entry or in an auction, as a share of the trade's value.
    takerFee: str
    # Whether it is there to try things out.
    test: bool
    # Prices are multiples of this, in the first band of `ticks`.
    tick: str
    # The tick table, by price.
    ticks: list[TickBand]


class Listings(TypedDict):
    """Everything that can be traded."""

    # In the order in which they were defined.
    instruments: list[Listing]


class MetadataOf(TypedDict):
    """An account and its new metadata."""

    # The account. It belongs to the key's owner.
    account: str
    # Strings for the client's own use, up to 1,024 bytes as JSON. They stay in the log and cannot be erased.
    metadata: dict[str, Any]
    # The client's name for the request. It is executed once.
    transaction_id: NotRequired[str | None]


class Movement(TypedDict):
    """A change of an account's money or shares."""

    # The account.
    account: str
    # How much more there is; below zero if there is less.
    amount: str
    # The currency, or the symbol of the shares.
    asset: str
    # What there is afterwards, what is reserved included.
    balance: str
    # Its number; later ones have higher numbers.
    id: str
    # When.
    time: int
    # The trade, if one was the reason.
    tradeId: NotRequired[str | None]
    # Why.
    type: MovementType


class Movements(TypedDict):
    """Changes of money and shares."""

    # The changes.
    movements: list[Movement]
    # Where the next page begins (`before`, or `after` if the request had that); absent on the last one.
    next: NotRequired[str | None]


class NewAccount(TypedDict):
    """A new account."""

    # Its name: up to 128 bytes. Digits alone are no name.
    account: str
    # Strings for the client's own use, up to 1,024 bytes as JSON. They stay in the log and cannot be erased.
    # Rules 6.
    metadata: NotRequired[dict[str, Any] | None]
    # The client's name for the request. It is executed once.
    transaction_id: NotRequired[str | None]


class NewDeposit(TypedDict):
    """A deposit by card."""

    # How much.
    amount: str
    # Which money.
    currency: str
    # Your id of it, under which it counts once.
    id: str
    # Where the browser goes after the payment.
    returnUrl: NotRequired[str | None]


class NewHold(TypedDict):
    """Money to reserve for a transfer."""

    # How much, above zero.
    amount: str
    # A number for the client's own use.
    code: NotRequired[int | None]
    # Which money.
    currency: str
    # The debit account. It belongs to the key's owner.
    from_account: str
    # Strings for the client's own use, up to 1,024 bytes as JSON. They stay in the log and cannot be erased.
    # Rules 6.
    metadata: NotRequired[dict[str, Any] | None]
    # For the client's own use: a UUID or 32 hexadecimal digits, or from rules 7 any text of up to 128 bytes.
    reference: NotRequired[str | None]
    # Seconds after which the money is released; never without it.
    timeout: NotRequired[int | None]
    # The credit account.
    to_account: str
    # The client's name for the request. It is executed once.
    transaction_id: str
    # Reserve what is available, if that is less.
    up_to_available: NotRequired[bool | None]
    value_date: NotRequired[Time | None]


class NewKey(TypedDict):
    """A new API key."""

    expireTime: NotRequired[Time | None]
    # What it may do: some of the scopes of the key that creates it.
    scopes: list[str]


class NewLimits(TypedDict):
    """New limits of a balance."""

    # The currency whose limits are replaced.
    currency: str
    # No transfer takes the balance above this, holds in both directions included. No limit without this field.
    max_balance: NotRequired[str | None]
    # No payment takes the available balance below this; below zero it is a credit limit. Zero without this
    # field.
    min_balance: NotRequired[str | None]
    # The client's name for the request. It is executed once.
    transaction_id: NotRequired[str | None]


class NewMetadata(TypedDict):
    """Metadata that replaces all earlier metadata."""

    # Strings for the client's own use, up to 1,024 bytes as JSON. They stay in the log and cannot be erased.
    metadata: dict[str, Any]
    # The client's name for the request. It is executed once.
    transaction_id: NotRequired[str | None]


class NewOnboarding(TypedDict):
    """A request for the provider's form."""

    # Where the browser goes afterwards.
    returnUrl: str


class NewOrder(TypedDict):
    """A new order."""

    # The account that trades, by its name or number; the first one of `GET /v1/account` if it is left out.
    account: NotRequired[str | None]
    # For how much money, without the fee: the order gets the largest quantity in whole lots that this pays for.
    amount: NotRequired[str | None]
    # The client's id of the order, and its Idempotency-Key if there is no such header.
    clientOrderId: NotRequired[str | None]
    # Show only so much of it at a time.
    displayQuantity: NotRequired[str | None]
    # Check the order and estimate what it costs, and place nothing.
    dryRun: NotRequired[bool | None]
    expireTime: NotRequired[Time | None]
    orderType: NotRequired[OrderType | None]
    # Reject it rather than have it match on entry.
    postOnly: NotRequired[bool | None]
    # The limit, for `limit` and `stopLimit`.
    price: NotRequired[str | None]
    # How much. An order has this or `amount`.
    quantity: NotRequired[str | None]
    selfTradePrevention: NotRequired[SelfTradePrevention | None]
    # Buy or sell.
    side: Side
    # The price that makes it active, for `stop` and `stopLimit`.
    stopPrice: NotRequired[str | None]
    # What to trade.
    symbol: str
    timeInForce: NotRequired[Lasting | None]


class NewReversal(TypedDict):
    """A reversal. Without `code` or `reference` it has that of the original."""

    # A number for the client's own use.
    code: NotRequired[int | None]
    # Strings for the client's own use, up to 1,024 bytes as JSON. They stay in the log and cannot be erased.
    # Rules 6.
    metadata: NotRequired[dict[str, Any] | None]
    # For the client's own use: a UUID or 32 hexadecimal digits, or from rules 7 any text of up to 128 bytes.
    reference: NotRequired[str | None]
    value_date: NotRequired[Time | None]


class NewStatus(TypedDict):
    """A new status."""

    # What it may do from now on. `closed` is final.
    status: StatusName
    # The client's name for the request. It is executed once.
    transaction_id: NotRequired[str | None]


class NewWithdrawal(TypedDict):
    """A withdrawal to the customer's bank."""

    # How much.
    amount: str
    # Which money.
    currency: str
    # Your id of it, under which it counts once.
    id: str


class Onboarding(TypedDict):
    """The provider's form for bank details."""

    # It works once, and for a few minutes.
    url: str


class OpenedAccount(TypedDict):
    """An account that was opened, now or before."""

    # Its name.
    account: str
    # Its money, by currency. There is no entry for a currency that it never had.
    balances: list[WalletBalance]
    # The limits of its balances, at present.
    limits: NotRequired[list[BalanceLimits]]
    # The owner's own strings, at present.
    metadata: NotRequired[dict[str, Any] | None]
    # The cluster where it is now, if it has moved. What is reserved here is in flight to it.
    moved_to: NotRequired[str | None]
    # Its number, by which operators know it.
    number: int
    # Whether transfers may take it below zero, at present.
    overdraft: bool
    # It was opened before.
    repeated: bool
    # A position in the log at which it exists.
    seq: int
    # What it may do with its money, at present.
    status: StatusName


class Order(TypedDict):
    """An order as it stands."""

    # The account that trades, by its name or number.
    account: NotRequired[str | None]
    # What its fills cost on average.
    averagePrice: NotRequired[str | None]
    # The client's name for it: its Idempotency-Key or `clientOrderId`, as it was sent.
    clientOrderId: str
    # When it was taken.
    creationTime: int
    # When it expires, if it is `goodTillDate`.
    expireTime: NotRequired[int | None]
    # How much of it is filled.
    filledQuantity: str
    # The exchange's name for it.
    id: str
    # How it is priced.
    orderType: OrderType
    # Whether it was to be rejected rather than match on entry.
    postOnly: bool
    # Its limit, if it has one.
    price: NotRequired[str | None]
    # How much, what is filled included.
    quantity: str
    # How much of it is still open.
    remainingQuantity: str
    # What happens if it would match another order of its participant.
    selfTradePrevention: SelfTradePrevention
    # Buy or sell.
    side: Side
    # Its status.
    status: Status
    # The price that makes it active, if it is a stop.
    stopPrice: NotRequired[str | None]
    # What it trades.
    symbol: str
    # How long it stays.
    timeInForce: TimeInForce


class Orders(TypedDict):
    """Orders."""

    # Where the next page begins (`before`, or `after` if the request had that); absent on the last one.
    next: NotRequired[str | None]
    # The orders.
    orders: list[Order]


class PartnerListing(TypedDict):
    """The part of it about one other cluster."""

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
    """The part of it about one other cluster."""

    # List the open transfers to it after this position; none without this field.
    after: NotRequired[int | None]
    # Its name.
    cluster: str
    # A random number of the coordinator, which then gets only its share of them.
    coordinator: NotRequired[str | None]
    relies_on: NotRequired[ClusterPosition | None]


class Payment(TypedDict):
    """A deposit or a withdrawal."""

    # How much.
    amount: str
    # Which money.
    currency: str
    # Your id of it.
    id: str
    # Why it has failed, or is delayed.
    reason: NotRequired[str | None]
    # Of a deposit: open, paid, failed. Of a withdrawal: requested, pending, paid, refused, failed, returned.
    status: str
    # Where a deposit is paid.
    url: NotRequired[str | None]


class Position(TypedDict):
    """Shares of one instrument."""

    # How many there are, what is reserved included; below zero if more was sold than there was.
    quantity: str
    # Which one.
    symbol: str
    # What is reserved for open orders.
    withheld: str


class PostHold(TypedDict):
    """How much of a hold is transferred."""

    # The amount; all of it without this field. The rest is released.
    amount: NotRequired[str | None]
    # The client's name for the request. It is executed once.
    transaction_id: NotRequired[str | None]


class PostOf(TypedDict):
    """The hold that is posted."""

    # The amount; all of it without this field. The rest is released.
    amount: NotRequired[str | None]
    # The id of the hold.
    hold_id: NotRequired[str | None]
    # With `hold_id`: the client's name for this request. Without it: the id of the hold.
    transaction_id: NotRequired[str | None]


class PostSentOf(TypedDict):
    """The money that has arrived."""

    # Of `GET /v1/wallet/sent`.
    credit_id: str


class Postings(TypedDict):
    """Changes of balances."""

    # Pass it with a later `after`, to be told if a restore has undone these postings. Absent in the history of
    # one account.
    history: NotRequired[str | None]
    # The cluster where the account is now, if it has moved. Its later changes are there.
    moved_to: NotRequired[str | None]
    # Where the next page begins; absent on the last one.
    next: NotRequired[str | None]
    # The changes.
    postings: list[PostingView]


class Preview(TypedDict):
    """What a new order would do if it were placed now."""

    # The average price of these fills.
    averagePrice: NotRequired[str | None]
    # The fee of these fills.
    fee: str
    # How much would be filled at once.
    filledQuantity: str
    # How much would remain: it rests or waits, or is cancelled if the order does not stay.
    remainingQuantity: str
    # What the account needs at most: money for a purchase with its fee, shares or the base asset for a sale.
    required: str
    # The currency or symbol of `required`.
    requiredAsset: str
    # The value of these fills, without the fee.
    value: str
    # What is unusual about the order, for people.
    warnings: list[str]


class Problem(TypedDict):
    """Why a request was not done, as RFC 9457 has it."""

    # What is wrong, for programs.
    code: Code
    # What is wrong, and what to do about it.
    detail: str
    # The field, parameter or header that is wrong, if it is one.
    field: NotRequired[str | None]
    # The operation of a group that is wrong, from 1.
    operation: NotRequired[int | None]
    # The HTTP status.
    status: int


class ResultingBalance(TypedDict):
    """The balance of an account after a request."""

    # The account.
    account: str
    # What can be spent.
    available: str
    # What is reserved. Absent for the `to_account` of a transfer or post, where it does not change.
    withheld: NotRequired[str | None]


class ReversalOf(TypedDict):
    """The transfer that is reversed."""

    # A number for the client's own use.
    code: NotRequired[int | None]
    # Strings for the client's own use, up to 1,024 bytes as JSON. They stay in the log and cannot be erased.
    # Rules 6.
    metadata: NotRequired[dict[str, Any] | None]
    # For the client's own use: a UUID or 32 hexadecimal digits, or from rules 7 any text of up to 128 bytes.
    reference: NotRequired[str | None]
    # The id of the original.
    transaction_id: str
    value_date: NotRequired[Time | None]


class SentTransfer(TypedDict):
    """Money that is in flight to another cluster."""

    # How much.
    amount: str
    # The id under which the other cluster credits the money, and this one posts it.
    credit_id: str
    # Which money.
    currency: str
    # The number of the participant that has sent it.
    participant: int
    # The position in the log: the number of the event.
    seq: int
    # When it was sent, in milliseconds since the Unix epoch.
    time: int
    # The account there.
    to_account: str
    # The cluster that is to receive it.
    to_cluster: str
    # That participant's id for the transfer.
    transaction_id: str


class SentTransfers(TypedDict):
    """Money in flight to other clusters."""

    # The name of this cluster.
    cluster: str
    # The money, the oldest first.
    sent: list[SentTransfer]


class ServerTime(TypedDict):
    """The time of this server."""

    # The same as an ISO 8601 string.
    iso: str
    # Milliseconds since the Unix epoch.
    time: int


class StatusOf(TypedDict):
    """An account and its new status."""

    # The account. It belongs to the key's owner.
    account: str
    # What it may do from now on. `closed` is final.
    status: StatusName
    # The client's name for the request. It is executed once.
    transaction_id: NotRequired[str | None]


TickBand = TypedDict('TickBand', {'from': 'str', 'tick': 'str'})


class Ticker(TypedDict):
    """An instrument at a glance."""

    # The best price and quantity of the sellers.
    ask: NotRequired[list[str] | None]
    auction: NotRequired[Auction | None]
    # The best price and quantity of the buyers.
    bid: NotRequired[list[str] | None]
    # The last price less the first one.
    change: NotRequired[str | None]
    # The same in percent of the first one.
    changePercent: NotRequired[str | None]
    # The highest price of the last 24 hours.
    high: NotRequired[str | None]
    # The price of the last trade.
    last: NotRequired[str | None]
    # The lowest price of the last 24 hours.
    low: NotRequired[str | None]
    # The first price of the last 24 hours, which are counted in steps of 5 minutes.
    open: NotRequired[str | None]
    # The phase of trading that it is in.
    phase: Phase
    # The instrument.
    symbol: str
    # When it was so.
    time: int
    # How much was traded in the last 24 hours.
    volume: str


class Tickers(TypedDict):
    """Instruments at a glance."""

    # One for each instrument, or the one that was asked for.
    tickers: list[Ticker]


class Trade(TypedDict):
    """A trade as published to all clients."""

    # Its number; later ones have higher numbers.
    id: str
    # At which price.
    price: str
    # How much.
    quantity: str
    # What became of it.
    state: TradeState
    taker: NotRequired[Side | None]
    # When.
    time: int


class Trades(TypedDict):
    """Trades."""

    # Where the next page begins (`before`, or `after` if the request had that); absent on the last one.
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
    # How.
    kind: TransitEntryKind
    # The request. Null for a credit from before the clusters were linked.
    request: NotRequired[str | None]
    # The credit account.
    to_account: str


class VoidHold(TypedDict):
    """The release of a hold."""

    # The client's name for the request. It is executed once.
    transaction_id: NotRequired[str | None]


class VoidOf(TypedDict):
    """The hold that is voided."""

    # The id of the hold.
    hold_id: NotRequired[str | None]
    # With `hold_id`: the client's name for this request. Without it: the id of the hold.
    transaction_id: NotRequired[str | None]


class VoidSent(TypedDict):
    """Why the other cluster has rejected the money."""

    refusal: NotRequired[Code | None]


class WalletAccount(TypedDict):
    """An account of the ledger."""

    # Its name.
    account: str
    # Its money, by currency. There is no entry for a currency that it never had.
    balances: list[WalletBalance]
    # The limits of its balances, at present.
    limits: NotRequired[list[BalanceLimits]]
    # The owner's own strings, at present.
    metadata: NotRequired[dict[str, Any] | None]
    # The cluster where it is now, if it has moved. What is reserved here is in flight to it.
    moved_to: NotRequired[str | None]
    # Its number, by which operators know it.
    number: int
    # Whether transfers may take it below zero, at present.
    overdraft: bool
    # What it may do with its money, at present.
    status: StatusName


class WalletAccounts(TypedDict):
    """Accounts, the newest first."""

    # The accounts.
    accounts: list[WalletAccount]
    # Where the next page begins (`before`); absent on the last one.
    next: NotRequired[str | None]


class WalletBalance(TypedDict):
    """An account's money in one currency."""

    # What can be spent.
    available: str
    # All that it has received. `credits` minus `debits` is `available` plus `withheld`.
    credits: NotRequired[str | None]
    # Which one.
    currency: str
    # All that it has paid; holds count once they are posted. Absent for an account that trades, and while the
    # web node lacks the history to compute it.
    debits: NotRequired[str | None]
    # What is reserved for open orders and holds.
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
        """Gives money and positions."""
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

    def list_instruments(self) -> Listings:
        """Lists what can be traded."""
        return self._call("GET", "/v1/marketdata/instruments")

    def get_book(self, symbol: str, *, depth: int | None = None) -> Book:
        """Gives a book by price."""
        return self._call("GET", "/v1/marketdata/orderBook/L2", {"symbol": symbol, "depth": depth})

    def list_tickers(self, *, symbol: str | None = None) -> Tickers:
        """Gives the last price, the best bid and ask, and the statistics of 24 hours."""
        return self._call("GET", "/v1/marketdata/ticker", {"symbol": symbol})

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
        """Gives an order by the client's name for it."""
        return self._call("GET", f"/v1/order/byClientOrderId/{quote(client_order_id, safe='')}")

    def change_order_by_client_order_id(self, client_order_id: str, body: Change, *, idempotency_key: str | None = None) -> Order:
        """Changes an order by the client's name for it."""
        return self._call("PUT", f"/v1/order/byClientOrderId/{quote(client_order_id, safe='')}", key=idempotency_key, body=body)

    def cancel_order_by_client_order_id(self, client_order_id: str, *, idempotency_key: str | None = None) -> Order:
        """Cancels an order by the client's name for it."""
        return self._call("DELETE", f"/v1/order/byClientOrderId/{quote(client_order_id, safe='')}", key=idempotency_key)

    def cancel_all_orders_after(self, body: CancelAllAfter) -> Countdown:
        """Cancels all open orders after a timeout, unless it is called again before: a dead man's switch."""
        return self._call("POST", "/v1/order/cancelAllAfter", body=body)

    def get_order(self, id: str) -> Order:
        """Gives an order."""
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
        """Executes operations all or not at all."""
        return self._call("POST", "/v1/wallet/groups", body=body)

    def list_holds(self, *, account: str | None = None, limit: int | None = None, before: str | None = None, min_seq: str | None = None, consistent: bool | None = None) -> Holds:
        """Lists the open holds of this key's owner."""
        return self._call("GET", "/v1/wallet/holds", {"account": account, "limit": limit, "before": before, "min_seq": min_seq, "consistent": consistent})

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
        """Transfers money that has arrived in another cluster to the account that stands for it."""
        return self._call("POST", f"/v1/wallet/sent/{quote(credit_id, safe='')}/post")

    def void_sent_money(self, credit_id: str, body: VoidSent | None = None) -> Executed:
        """Releases money that another cluster has rejected."""
        return self._call("POST", f"/v1/wallet/sent/{quote(credit_id, safe='')}/void", body=body)

    def transfer_legs(self, body: LegsTransfer, *, idempotency_key: str | None = None) -> Executed:
        """Transfers money between several accounts at once."""
        return self._call("POST", "/v1/wallet/transfers", key=idempotency_key, body=body)

    def get_transfer(self, transaction_id: str, *, min_seq: str | None = None, consistent: bool | None = None) -> TransferView:
        """Shows what became of a request."""
        return self._call("GET", f"/v1/wallet/transfers/{quote(transaction_id, safe='')}", {"min_seq": min_seq, "consistent": consistent})

    def cancel_transfer(self, transaction_id: str) -> TransferView:
        """Makes sure that no request with this id is executed from now on, and shows what became of the one that was."""
        return self._call("DELETE", f"/v1/wallet/transfers/{quote(transaction_id, safe='')}")

    def reverse_transfer(self, transaction_id: str, body: NewReversal | None = None) -> Executed:
        """Moves back what a transfer or a posted hold has moved. This happens once."""
        return self._call("POST", f"/v1/wallet/transfers/{quote(transaction_id, safe='')}/reverse", body=body)
