"""The types of the HTTP API. Written by clients/generate.py. Do not edit."""

from __future__ import annotations

from decimal import Decimal
from typing import Any, Literal, NotRequired, TypeAlias, TypedDict

DECIMAL_FIELDS = frozenset(["amount", "ask", "asks", "available", "averagePrice", "balance", "bid", "bids", "change", "changePercent", "close", "credits", "debits", "displayQuantity", "fee", "filledQuantity", "from", "high", "highestPrice", "imbalanceQuantity", "last", "lastPrice", "lot", "low", "lowestPrice", "makerFee", "matchedQuantity", "max_balance", "min_balance", "minimumValue", "open", "price", "quantity", "remainingQuantity", "required", "stopPrice", "takerFee", "tick", "value", "volume", "withheld"])


class Account(TypedDict):
    """One account."""

    balances: list[Balance]  #: Its money.
    id: str  #: Its name, or its number if it has none.
    positions: list[Position]  #: Its shares.


class Annotations(TypedDict):
    """What a request has said beyond its accounts and amounts."""

    metadata: NotRequired[dict[str, Any] | None]  #: The caller's own strings. Only the participant that has sent the request sees them.
    reversed_by: NotRequired[str | None]  #: Id of the transfer that has reversed this one.
    reverses: NotRequired[str | None]  #: Id of the transfer that this one reverses.
    value_date: NotRequired[int | None]  #: For when it counts in the caller's books, in milliseconds since the Unix epoch.


class Auction(TypedDict):
    """An auction as it would end now."""

    earliestEnd: NotRequired[int | None]  #: It ends at this time or at a random moment soon after, unless it is extended.
    imbalanceQuantity: Decimal  #: How much would stay unfilled of the orders that accept this price.
    imbalanceSide: NotRequired[Side | None]
    matchedQuantity: Decimal  #: How much would trade.
    price: NotRequired[Decimal | None]  #: The indicative price; null if nothing would trade.
    reason: NotRequired[CallReason | None]


class Balance(TypedDict):
    """Money in one currency."""

    available: Decimal  #: What can be spent.
    currency: str  #: Which one.
    withheld: Decimal  #: What is reserved for open orders and holds.


class BalanceLimits(TypedDict):
    """The limits that the owner has set for a balance."""

    currency: str  #: Which money.
    max_balance: NotRequired[Decimal | None]  #: No transfer takes the whole balance above this.
    min_balance: NotRequired[Decimal | None]  #: No payment takes the available money below this.


class BalanceTransfer(TypedDict):
    """A transfer between two accounts."""

    amount: Decimal | str  #: How much, above zero.
    code: NotRequired[int | None]  #: A number for the client's own use.
    currency: str  #: Which money.
    from_account: str  #: The debit account. It belongs to the key's owner.
    metadata: NotRequired[dict[str, Any] | None]  #: Strings for the client's own use, up to 1,024 bytes as JSON. They stay in the log and cannot be erased. Rules 6.
    reference: NotRequired[str | None]  #: For the client's own use: a UUID or 32 hexadecimal digits, or from rules 7 any text of up to 128 bytes.
    to_account: str  #: The credit account.
    to_cluster: NotRequired[str | None]  #: The cluster that has it, if that is another one.
    transaction_id: str  #: The client's name for the request: up to 128 bytes. It is executed once.
    up_to_available: NotRequired[bool | None]  #: Transfer what is available, if that is less. Not to another cluster.
    value_date: NotRequired[Time | None]


class Bar(TypedDict):
    """What was traded in a stretch of time; stretches without a trade have none."""

    close: Decimal  #: The last.
    high: Decimal  #: The highest.
    low: Decimal  #: The lowest.
    open: Decimal  #: The first price.
    time: int  #: Where it begins.
    volume: Decimal  #: How much was traded.


class Batch(TypedDict):
    """Requests that are carried out together."""

    requests: list[BatchRequest]  #: Those about the same order take effect in this order. Others do not wait for each other.


class BatchRequest(TypedDict):
    """One request: exactly one of its fields is there."""

    cancel: NotRequired[CancelOf | None]
    cancelAll: NotRequired[CancelAllOf | None]
    cancelAllAfter: NotRequired[CancelAllAfter | None]
    change: NotRequired[ChangeOf | None]
    place: NotRequired[NewOrder | None]


class BatchResult(TypedDict):
    """The answer to one request of a batch: its fields depend on the request."""

    cancelTime: NotRequired[int | None]  #: When all open orders are cancelled, if a switch was turned on.
    cancelled: NotRequired[int | None]  #: The number of cancelled orders.
    error: NotRequired[Problem | None]
    order: NotRequired[Order | None]
    preview: NotRequired[Preview | None]
    status: int  #: The HTTP status that the request alone would have had.


class BatchResults(TypedDict):
    """The answers to a batch, in the order of its requests."""

    results: list[BatchResult]  #: One for each request.
    firstAttemptDay: NotRequired[str]  #: The client adds this if an outcome is unknown. Pass it to your own retry or lookup.


class Book(TypedDict):
    """A book by price."""

    asks: list[list[Decimal]]  #: Prices and quantities, the best first.
    bids: list[list[Decimal]]  #: Prices and quantities, the best first.
    seq: int  #: The last event that it takes into account: as in the channel of the book.
    symbol: str  #: Whose it is.


class Bulk(TypedDict):
    """Requests to the ledger."""

    requests: list[BulkRequest]  #: They are executed in this order, each by itself.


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

    idempotencyKey: NotRequired[str | None]  #: The name of this change: it is done once.
    symbol: NotRequired[str | None]  #: Only those of this symbol.


class CancelOf(TypedDict):
    """The cancel of an order. It has an `id` or a `clientOrderId`."""

    clientOrderId: NotRequired[str | None]  #: The client's id of the order.
    id: NotRequired[str | None]  #: The order's id.
    idempotencyKey: NotRequired[str | None]  #: The name of this cancel: it is done once.


class CancelledAll(TypedDict):
    """How many orders were cancelled."""

    cancelled: int  #: Their number.


class Candles(TypedDict):
    """Candles, the oldest first."""

    candles: list[Bar]  #: The candles.


class Change(TypedDict):
    """What is to be changed of an order. At least one field is there."""

    price: NotRequired[Decimal | str | None]  #: The new limit.
    quantity: NotRequired[Decimal | str | None]  #: The new quantity, what is filled included.
    stopPrice: NotRequired[Decimal | str | None]  #: The new stop price.


class ChangeOf(TypedDict):
    """The change of an order. It has an `id` or a `clientOrderId`."""

    clientOrderId: NotRequired[str | None]  #: The client's id of the order.
    id: NotRequired[str | None]  #: The order's id.
    idempotencyKey: NotRequired[str | None]  #: The name of this change: it is done once.
    price: NotRequired[Decimal | str | None]  #: The new limit.
    quantity: NotRequired[Decimal | str | None]  #: The new quantity, what is filled included.
    stopPrice: NotRequired[Decimal | str | None]  #: The new stop price.


Code: TypeAlias = 'Literal["malformedRequest", "missingField", "repeatedField", "unknownField", "invalidField", "invalidTime", "notFound", "methodNotAllowed", "requestTimeout", "bodyTooLarge", "headTooLarge", "unauthorized", "tooManyRequests", "requestInProgress", "idempotencyKeyReused", "tradingDayEnded", "notCurrent", "exchangeUnreachable", "exchangeBusy", "outcomeUnknown", "historyUnavailable", "historyRemoved", "historyLost", "nothingToDo", "unknownSymbol", "unknownOrder", "orderFinished", "orderChanged", "unsupportedOrder", "tradingPhase", "zeroQuantity", "offLot", "quantityTooLarge", "quantityBelowFilled", "priceNotPositive", "offTick", "priceTooLarge", "outsideBands", "outsideCollar", "wouldMatch", "invalidStopPrice", "invalidDisplayQuantity", "insufficientFunds", "insufficientShares", "orderQuantityLimit", "orderValueLimit", "positionLimit", "dayVolumeLimit", "openOrdersLimit", "notPermitted", "notVerified", "tradingStopped", "unknownAccount", "accountExists", "accountStatus", "accountMoved", "unknownCurrency", "unknownCluster", "tooManyDecimals", "unbalanced", "unknownTransfer", "holdFinished", "transactionIdReused", "accountInUse", "maxBalanceExceeded", "creditNotPermitted", "statusSetByOperator", "transitAccount", "reservedName", "linkChanged", "invalidGroup", "groupFailed", "notReversible", "alreadyReversed", "rejected"]'


class Countdown(TypedDict):
    """The state of a dead man's switch."""

    cancelTime: NotRequired[int | None]  #: When all open orders are cancelled; null if the switch is off.


class Executed(TypedDict):
    """A request that was executed, now or before."""

    Detail: NotRequired[str | None]  #: Why it has failed.
    Status: str  #: `success`; for another cluster also `pending`, and `failed` if it has rejected the money. A rejection here has another HTTP status, and a `code`.
    Transaction_id: str  #: The id of the request. For a post or void without a `transaction_id` of its own: that of the hold.
    amount: NotRequired[Decimal | None]  #: What was moved or reserved. Of legs: the sum that was received.
    balances: NotRequired[list[ResultingBalance]]  #: The balances right after it, of the accounts of the key's owner that it has changed.
    currency: NotRequired[str | None]  #: The currency of `amount` and `balances`.
    repeated: bool  #: It was executed before, and not again.
    seq: int  #: The position in the log from which reads show its effect.


class ExecutedGroup(TypedDict):
    """A group that was executed, now or before."""

    repeated: bool  #: It was executed before, and not again.
    results: list[Executed]  #: One for each operation.
    seq: int  #: The position in the log from which reads show all its effects. Before it they show none.


class Executions(TypedDict):
    """Executions."""

    executions: list[Fill]  #: One for each side of a trade that is this key's, or its participant's.
    next: NotRequired[str | None]  #: Where the next page begins (`before`, or `after` if the request had that); absent on the last one.


class FeeTier(TypedDict):
    """The fees of the participants in one tier, as shares of a trade's value."""

    makerFee: Decimal  #: Of an order that rested; below zero for a rebate, which is never more than the taker's fee in the same trade.
    takerFee: Decimal  #: Of an order that was filled on entry or in an auction.


class Fill(TypedDict):
    """One side of a trade, as its owner sees it."""

    fee: NotRequired[Decimal | None]  #: The fee that was paid, in the money of the instrument.
    id: str  #: The trade; the other side has the same.
    maker: NotRequired[bool | None]  #: Whether the order was resting when it was filled; absent in auctions.
    orderId: str  #: The order that was filled.
    orderType: NotRequired[OrderType | None]
    price: Decimal  #: At which price.
    quantity: Decimal  #: How much.
    side: Side  #: Buy or sell.
    state: TradeState  #: What became of it.
    symbol: str  #: What was traded.
    time: int  #: When.


Format: TypeAlias = 'Literal["json", "csv"]'


class Funding(TypedDict):
    """What a customer can do."""

    account: str  #: The account that gets deposits and pays withdrawals.
    canWithdraw: bool  #: The customer has given the provider its bank details.


class Group(TypedDict):
    """Operations that are executed all or not at all."""

    operations: list[GroupOperation]  #: In this order. Each sees the effects of those before it.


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

    accounts: list[Account]  #: Those that have a number or have traded. Orders that name no account are for the first one.
    feeTier: int  #: The owner's tier in the `feeTiers` of every instrument.


class Holds(TypedDict):
    """Open holds, the newest first."""

    holds: list[TransferView]  #: The holds.
    next: NotRequired[str | None]  #: Where the next page begins (`before`); absent on the last one.


class Key(TypedDict):
    """An API key."""

    expireTime: NotRequired[int | None]  #: When it expires, if it does.
    id: str  #: Its number.
    revoked: bool  #: It was revoked.
    scopes: list[str]  #: What it may do: read, trade, transfer, withdraw, manage, keys.
    token: NotRequired[str | None]  #: Only in the answer that creates it: what its owner sends. It is stored nowhere.


class Keys(TypedDict):
    """The API keys of a participant."""

    keys: list[Key]  #: The oldest first. Keys in a web node's file are not among them.
    own: str  #: The `id` of the key that asks.


class KillSwitch(TypedDict):
    """A participant's own kill switch."""

    on: bool  #: True cancels all its orders and rejects new ones. False allows them again.


Lasting: TypeAlias = 'Literal["day", "goodTillCancel", "immediateOrCancel", "fillOrKill", "goodTillDate", "atTheOpen", "atTheClose"]'


class Leg(TypedDict):
    """One account's part."""

    account: str  #: The account. Those that pay belong to the key's owner.
    amount: Decimal | str  #: What it receives; below zero: what it pays.


class LegView(TypedDict):
    """One account's part of a transfer."""

    account: str  #: The account.
    amount: Decimal  #: What it receives; below zero: what it pays.
    cluster: NotRequired[str | None]  #: Its cluster, if that is another one.


class LegsTransfer(TypedDict):
    """A transfer between several accounts at once."""

    code: NotRequired[int | None]  #: A number for the client's own use.
    currency: str  #: Which money.
    legs: list[Leg]  #: What each account receives. The amounts add up to zero.
    metadata: NotRequired[dict[str, Any] | None]  #: Strings for the client's own use, up to 1,024 bytes as JSON. They stay in the log and cannot be erased. Rules 6.
    reference: NotRequired[str | None]  #: For the client's own use: a UUID or 32 hexadecimal digits, or from rules 7 any text of up to 128 bytes.
    transaction_id: str  #: The client's name for the request. It is executed once.
    value_date: NotRequired[Time | None]


class LimitsOf(TypedDict):
    """An account and its new limits."""

    account: str  #: The account. It belongs to the key's owner.
    currency: str  #: The currency whose limits are replaced.
    max_balance: NotRequired[Decimal | str | None]  #: No transfer takes the balance above this, holds in both directions included. No limit without this field.
    min_balance: NotRequired[Decimal | str | None]  #: No payment takes the available balance below this; below zero it is a credit limit. Zero without this field.
    transaction_id: NotRequired[str | None]  #: The client's name for the request. It is executed once.


class Listing(TypedDict):
    """What can be traded."""

    base: NotRequired[str | None]  #: The asset that a buyer receives; absent if it receives shares.
    currency: NotRequired[str | None]  #: The currency that it is paid in, if it is here.
    delisted: bool  #: It has no orders, and stays closed.
    feeTiers: list[FeeTier]  #: The fees by tier, from 0 on. Participants in a higher tier pay those of the last one.
    highestPrice: NotRequired[Decimal | None]  #: The highest price at which a new order can buy now, if there is such a limit.
    lastPrice: NotRequired[Decimal | None]  #: The price of its last trade.
    lot: Decimal  #: Quantities are multiples of this.
    lowestPrice: NotRequired[Decimal | None]  #: The lowest price at which a new order can sell now, if there is such a limit.
    makerFee: Decimal  #: The fee of an order that rested before it was filled, as a share of the trade's value.
    minimumValue: NotRequired[Decimal | None]  #: The lowest value of an order, if there is such a limit.
    phase: Phase  #: The phase of trading that it is in.
    priceDecimals: int  #: Digits after the decimal point of its prices.
    quantityDecimals: int  #: Digits after the decimal point of its quantities.
    symbol: str  #: Its symbol.
    takerFee: Decimal  #: The fee of an order that was filled on entry or in an auction, as a share of the trade's value.
    test: bool  #: Whether it is there to try things out.
    tick: Decimal  #: Prices are multiples of this, in the first band of `ticks`.
    ticks: list[TickBand]  #: The tick table, by price.


class Listings(TypedDict):
    """Everything that can be traded."""

    instruments: list[Listing]  #: In the order in which they were defined.


class MetadataOf(TypedDict):
    """An account and its new metadata."""

    account: str  #: The account. It belongs to the key's owner.
    metadata: dict[str, Any]  #: Strings for the client's own use, up to 1,024 bytes as JSON. They stay in the log and cannot be erased.
    transaction_id: NotRequired[str | None]  #: The client's name for the request. It is executed once.


class Movement(TypedDict):
    """A change of an account's money or shares."""

    account: str  #: The account.
    amount: Decimal  #: How much more there is; below zero if there is less.
    asset: str  #: The currency, or the symbol of the shares.
    balance: Decimal  #: What there is afterwards, what is reserved included.
    id: str  #: Its number; later ones have higher numbers.
    time: int  #: When.
    tradeId: NotRequired[str | None]  #: The trade, if one was the reason.
    type: MovementType  #: Why.


MovementType: TypeAlias = 'Literal["deposit", "withdrawal", "trade", "fee", "correction", "transfer"]'


class Movements(TypedDict):
    """Changes of money and shares."""

    movements: list[Movement]  #: The changes.
    next: NotRequired[str | None]  #: Where the next page begins (`before`, or `after` if the request had that); absent on the last one.


class NewAccount(TypedDict):
    """A new account."""

    account: str  #: Its name: up to 128 bytes. Digits alone are no name.
    metadata: NotRequired[dict[str, Any] | None]  #: Strings for the client's own use, up to 1,024 bytes as JSON. They stay in the log and cannot be erased. Rules 6.
    transaction_id: NotRequired[str | None]  #: The client's name for the request. It is executed once.


class NewDeposit(TypedDict):
    """A deposit by card."""

    amount: Decimal | str  #: How much.
    currency: str  #: Which money.
    id: str  #: Your id of it, under which it counts once.
    returnUrl: NotRequired[str | None]  #: Where the browser goes after the payment.


class NewHold(TypedDict):
    """Money to reserve for a transfer."""

    amount: Decimal | str  #: How much, above zero.
    code: NotRequired[int | None]  #: A number for the client's own use.
    currency: str  #: Which money.
    from_account: str  #: The debit account. It belongs to the key's owner.
    metadata: NotRequired[dict[str, Any] | None]  #: Strings for the client's own use, up to 1,024 bytes as JSON. They stay in the log and cannot be erased. Rules 6.
    reference: NotRequired[str | None]  #: For the client's own use: a UUID or 32 hexadecimal digits, or from rules 7 any text of up to 128 bytes.
    timeout: NotRequired[int | None]  #: Seconds after which the money is released; never without it.
    to_account: str  #: The credit account.
    transaction_id: str  #: The client's name for the request. It is executed once.
    up_to_available: NotRequired[bool | None]  #: Reserve what is available, if that is less.
    value_date: NotRequired[Time | None]


class NewKey(TypedDict):
    """A new API key."""

    expireTime: NotRequired[Time | None]
    scopes: list[str]  #: What it may do: some of the scopes of the key that creates it.


class NewLimits(TypedDict):
    """New limits of a balance."""

    currency: str  #: The currency whose limits are replaced.
    max_balance: NotRequired[Decimal | str | None]  #: No transfer takes the balance above this, holds in both directions included. No limit without this field.
    min_balance: NotRequired[Decimal | str | None]  #: No payment takes the available balance below this; below zero it is a credit limit. Zero without this field.
    transaction_id: NotRequired[str | None]  #: The client's name for the request. It is executed once.


class NewMetadata(TypedDict):
    """Metadata that replaces all earlier metadata."""

    metadata: dict[str, Any]  #: Strings for the client's own use, up to 1,024 bytes as JSON. They stay in the log and cannot be erased.
    transaction_id: NotRequired[str | None]  #: The client's name for the request. It is executed once.


class NewOnboarding(TypedDict):
    """A request for the provider's form."""

    returnUrl: str  #: Where the browser goes afterwards.


class NewOrder(TypedDict):
    """A new order."""

    account: NotRequired[str | None]  #: The account that trades, by its name or number; the first one of `GET /v1/account` if it is left out.
    amount: NotRequired[Decimal | str | None]  #: For how much money, without the fee: the order gets the largest quantity in whole lots that this pays for.
    clientOrderId: NotRequired[str | None]  #: The client's id of the order, and its Idempotency-Key if there is no such header.
    displayQuantity: NotRequired[Decimal | str | None]  #: Show only so much of it at a time.
    dryRun: NotRequired[bool | None]  #: Check the order and estimate what it costs, and place nothing.
    expireTime: NotRequired[Time | None]
    orderType: NotRequired[OrderType | None]
    postOnly: NotRequired[bool | None]  #: Reject it rather than have it match on entry.
    price: NotRequired[Decimal | str | None]  #: The limit, for `limit` and `stopLimit`.
    quantity: NotRequired[Decimal | str | None]  #: How much. An order has this or `amount`.
    selfTradePrevention: NotRequired[SelfTradePrevention | None]
    side: Side  #: Buy or sell.
    stopPrice: NotRequired[Decimal | str | None]  #: The price that makes it active, for `stop` and `stopLimit`.
    symbol: str  #: What to trade.
    timeInForce: NotRequired[Lasting | None]


class NewReversal(TypedDict):
    """A reversal. Without `code` or `reference` it has that of the original."""

    code: NotRequired[int | None]  #: A number for the client's own use.
    metadata: NotRequired[dict[str, Any] | None]  #: Strings for the client's own use, up to 1,024 bytes as JSON. They stay in the log and cannot be erased. Rules 6.
    reference: NotRequired[str | None]  #: For the client's own use: a UUID or 32 hexadecimal digits, or from rules 7 any text of up to 128 bytes.
    value_date: NotRequired[Time | None]


class NewStatus(TypedDict):
    """A new status."""

    status: StatusName  #: What it may do from now on. `closed` is final.
    transaction_id: NotRequired[str | None]  #: The client's name for the request. It is executed once.


class NewWithdrawal(TypedDict):
    """A withdrawal to the customer's bank."""

    amount: Decimal | str  #: How much.
    currency: str  #: Which money.
    id: str  #: Your id of it, under which it counts once.


class Onboarding(TypedDict):
    """The provider's form for bank details."""

    url: str  #: It works once, and for a few minutes.


class OpenedAccount(TypedDict):
    """An account that was opened, now or before."""

    account: str  #: Its name.
    balances: list[WalletBalance]  #: Its money, by currency. There is no entry for a currency that it never had.
    limits: NotRequired[list[BalanceLimits]]  #: The limits of its balances, at present.
    metadata: NotRequired[dict[str, Any] | None]  #: The owner's own strings, at present.
    moved_to: NotRequired[str | None]  #: The cluster where it is now, if it has moved. What is reserved here is in flight to it.
    number: int  #: Its number, by which operators know it.
    overdraft: bool  #: Whether transfers may take it below zero, at present.
    repeated: bool  #: It was opened before.
    seq: int  #: A position in the log at which it exists.
    status: StatusName  #: What it may do with its money, at present.


class Order(TypedDict):
    """An order as it stands."""

    account: NotRequired[str | None]  #: The account that trades, by its name or number.
    averagePrice: NotRequired[Decimal | None]  #: What its fills cost on average.
    clientOrderId: str  #: The client's name for it: its Idempotency-Key or `clientOrderId`, as it was sent.
    creationTime: int  #: When it was taken.
    expireTime: NotRequired[int | None]  #: When it expires, if it is `goodTillDate`.
    filledQuantity: Decimal  #: How much of it is filled.
    id: str  #: The exchange's name for it.
    orderType: OrderType  #: How it is priced.
    postOnly: bool  #: Whether it was to be rejected rather than match on entry.
    price: NotRequired[Decimal | None]  #: Its limit, if it has one.
    quantity: Decimal  #: How much, what is filled included.
    remainingQuantity: Decimal  #: How much of it is still open.
    selfTradePrevention: SelfTradePrevention  #: What happens if it would match another order of its participant.
    side: Side  #: Buy or sell.
    status: Status  #: Its status.
    stopPrice: NotRequired[Decimal | None]  #: The price that makes it active, if it is a stop.
    symbol: str  #: What it trades.
    timeInForce: TimeInForce  #: How long it stays.


OrderFilter: TypeAlias = 'Literal["open", "closed", "all"]'


OrderType: TypeAlias = 'Literal["market", "limit", "stop", "stopLimit"]'


class Orders(TypedDict):
    """Orders."""

    next: NotRequired[str | None]  #: Where the next page begins (`before`, or `after` if the request had that); absent on the last one.
    orders: list[Order]  #: The orders.


class Payment(TypedDict):
    """A deposit or a withdrawal."""

    amount: Decimal  #: How much.
    currency: str  #: Which money.
    id: str  #: Your id of it.
    reason: NotRequired[str | None]  #: Why it has failed, or is delayed.
    status: str  #: Of a deposit: open, paid, failed. Of a withdrawal: requested, pending, paid, refused, failed, returned.
    url: NotRequired[str | None]  #: Where a deposit is paid.


Phase: TypeAlias = 'Literal["closed", "preOpen", "openingAuction", "continuous", "closingAuction", "halted"]'


PlacedOrPreview: TypeAlias = 'Order | Preview'


class Position(TypedDict):
    """Shares of one instrument."""

    quantity: Decimal  #: How many there are, what is reserved included; below zero if more was sold than there was.
    symbol: str  #: Which one.
    withheld: Decimal  #: What is reserved for open orders.


class PostHold(TypedDict):
    """How much of a hold is transferred."""

    amount: NotRequired[Decimal | str | None]  #: The amount; all of it without this field. The rest is released.
    transaction_id: NotRequired[str | None]  #: The client's name for the request. It is executed once.


class PostOf(TypedDict):
    """The hold that is posted."""

    amount: NotRequired[Decimal | str | None]  #: The amount; all of it without this field. The rest is released.
    hold_id: NotRequired[str | None]  #: The id of the hold.
    transaction_id: NotRequired[str | None]  #: With `hold_id`: the client's name for this request. Without it: the id of the hold.


class PostSentOf(TypedDict):
    """The money that has arrived."""

    credit_id: str  #: Of `GET /v1/wallet/sent`.


PostingType: TypeAlias = 'Literal["deposit", "withdrawal", "transfer", "hold", "post", "void", "expire", "send", "trade", "fee", "correction"]'


class PostingView(TypedDict):
    """A change of an account's balance."""

    metadata: NotRequired[dict[str, Any] | None]  #: The caller's own strings. Only the participant that has sent the request sees them.
    reversed_by: NotRequired[str | None]  #: Id of the transfer that has reversed this one.
    reverses: NotRequired[str | None]  #: Id of the transfer that this one reverses.
    value_date: NotRequired[int | None]  #: For when it counts in the caller's books, in milliseconds since the Unix epoch.
    account: str  #: The account.
    amount: Decimal  #: What the account has received; below zero: what it has paid, or what was reserved.
    available: NotRequired[Decimal | None]  #: What can be spent afterwards. Absent in what only `include=all` adds.
    balance: NotRequired[Decimal | None]  #: There only: both together.
    code: NotRequired[int | None]  #: The caller's own number.
    currency: str  #: Which money.
    hold_id: NotRequired[str | None]  #: Id of the hold that ended.
    other_account: NotRequired[str | None]  #: The account on the other side, if there is one. Of type `send`: the one in the other cluster.
    reference: NotRequired[str | None]  #: The caller's own text, or its bytes in hexadecimal digits.
    seq: int  #: The position in the log. All postings of a transfer or a group have the same one.
    time: int  #: When, in milliseconds since the Unix epoch.
    to_cluster: NotRequired[str | None]  #: The cluster that is to receive the money, if it is another one.
    trade_id: NotRequired[str | None]  #: The trade that has caused it.
    transaction_id: NotRequired[str | None]  #: Id of the request, if there was one.
    type: PostingType  #: Why.
    withheld: NotRequired[Decimal | None]  #: What is reserved afterwards. Absent there too.


class Postings(TypedDict):
    """Changes of balances."""

    history: NotRequired[str | None]  #: Pass it with a later `after`, to be told if a restore has undone these postings. Absent in the history of one account.
    moved_to: NotRequired[str | None]  #: The cluster where the account is now, if it has moved. Its later changes are there.
    next: NotRequired[str | None]  #: Where the next page begins; absent on the last one.
    postings: list[PostingView]  #: The changes.


class Preview(TypedDict):
    """What a new order would do if it were placed now."""

    averagePrice: NotRequired[Decimal | None]  #: The average price of these fills.
    fee: Decimal  #: The fee of these fills.
    filledQuantity: Decimal  #: How much would be filled at once.
    remainingQuantity: Decimal  #: How much would remain: it rests or waits, or is cancelled if the order does not stay.
    required: Decimal  #: What the account needs at most: money for a purchase with its fee, shares or the base asset for a sale.
    requiredAsset: str  #: The currency or symbol of `required`.
    value: Decimal  #: The value of these fills, without the fee.
    warnings: list[str]  #: What is unusual about the order, for people.


class Problem(TypedDict):
    """Why a request was not done, as RFC 9457 has it."""

    code: Code  #: What is wrong, for programs.
    detail: str  #: What is wrong, and what to do about it.
    field: NotRequired[str | None]  #: The field, parameter or header that is wrong, if it is one.
    operation: NotRequired[int | None]  #: The operation of a group that is wrong, from 1.
    status: int  #: The HTTP status.


class ResultingBalance(TypedDict):
    """The balance of an account after a request."""

    account: str  #: The account.
    available: Decimal  #: What can be spent.
    withheld: NotRequired[Decimal | None]  #: What is reserved. Absent for the `to_account` of a transfer or post, where it does not change.


class ReversalOf(TypedDict):
    """The transfer that is reversed."""

    code: NotRequired[int | None]  #: A number for the client's own use.
    metadata: NotRequired[dict[str, Any] | None]  #: Strings for the client's own use, up to 1,024 bytes as JSON. They stay in the log and cannot be erased. Rules 6.
    reference: NotRequired[str | None]  #: For the client's own use: a UUID or 32 hexadecimal digits, or from rules 7 any text of up to 128 bytes.
    transaction_id: str  #: The id of the original.
    value_date: NotRequired[Time | None]


SelfTradePrevention: TypeAlias = 'Literal["allow", "cancelNewest", "cancelOldest", "cancelBoth", "decrement"]'


class ServerTime(TypedDict):
    """The time of this server."""

    iso: str  #: The same as an ISO 8601 string.
    time: int  #: Milliseconds since the Unix epoch.


Side: TypeAlias = 'Literal["buy", "sell"]'


Status: TypeAlias = 'Literal["new", "partiallyFilled", "filled", "cancelled", "rejected", "expired"]'


StatusName: TypeAlias = 'Literal["open", "receive_only", "frozen", "closed"]'


class StatusOf(TypedDict):
    """An account and its new status."""

    account: str  #: The account. It belongs to the key's owner.
    status: StatusName  #: What it may do from now on. `closed` is final.
    transaction_id: NotRequired[str | None]  #: The client's name for the request. It is executed once.


Stretch: TypeAlias = 'Literal["1s", "1m", "5m", "15m", "1h", "4h", "1d", "1w", "1M"]'


TickBand = TypedDict("TickBand", {"from": "Decimal", "tick": "Decimal"})


class Ticker(TypedDict):
    """An instrument at a glance."""

    ask: NotRequired[list[Decimal] | None]  #: The best price and quantity of the sellers.
    auction: NotRequired[Auction | None]
    bid: NotRequired[list[Decimal] | None]  #: The best price and quantity of the buyers.
    change: NotRequired[Decimal | None]  #: The last price less the first one.
    changePercent: NotRequired[Decimal | None]  #: The same in percent of the first one.
    high: NotRequired[Decimal | None]  #: The highest price of the last 24 hours.
    last: NotRequired[Decimal | None]  #: The price of the last trade.
    low: NotRequired[Decimal | None]  #: The lowest price of the last 24 hours.
    open: NotRequired[Decimal | None]  #: The first price of the last 24 hours, which are counted in steps of 5 minutes.
    phase: Phase  #: The phase of trading that it is in.
    symbol: str  #: The instrument.
    time: int  #: When it was so.
    volume: Decimal  #: How much was traded in the last 24 hours.


class Tickers(TypedDict):
    """Instruments at a glance."""

    tickers: list[Ticker]  #: One for each instrument, or the one that was asked for.


Time: TypeAlias = 'int | str'


TimeInForce: TypeAlias = 'Literal["day", "goodTillCancel", "immediateOrCancel", "fillOrKill", "goodTillDate", "atTheOpen", "atTheClose"]'


class Trade(TypedDict):
    """A trade as published to all clients."""

    id: str  #: Its number; later ones have higher numbers.
    price: Decimal  #: At which price.
    quantity: Decimal  #: How much.
    state: TradeState  #: What became of it.
    taker: NotRequired[Side | None]
    time: int  #: When.


TradeState: TypeAlias = 'Literal["done", "corrected", "busted"]'


class Trades(TypedDict):
    """Trades."""

    next: NotRequired[str | None]  #: Where the next page begins (`before`, or `after` if the request had that); absent on the last one.
    trades: list[Trade]  #: The trades.


TransferStatus: TypeAlias = 'Literal["done", "held", "posted", "voided", "expired", "refused", "pending", "success", "failed"]'


class TransferView(TypedDict):
    """A transfer."""

    metadata: NotRequired[dict[str, Any] | None]  #: The caller's own strings. Only the participant that has sent the request sees them.
    reversed_by: NotRequired[str | None]  #: Id of the transfer that has reversed this one.
    reverses: NotRequired[str | None]  #: Id of the transfer that this one reverses.
    value_date: NotRequired[int | None]  #: For when it counts in the caller's books, in milliseconds since the Unix epoch.
    code: NotRequired[int | None]  #: The caller's own number.
    currency: NotRequired[str | None]  #: Which money.
    detail: NotRequired[str | None]  #: The same for people.
    expires: NotRequired[int | None]  #: When a hold expires, in milliseconds since the Unix epoch.
    hold_id: NotRequired[str | None]  #: Id of the hold that this request has ended.
    legs: list[LegView]  #: The accounts, those that pay first if there are two.
    posted: NotRequired[str | None]  #: How much of a hold was transferred.
    reference: NotRequired[str | None]  #: The caller's own text, or its bytes in hexadecimal digits.
    refusal: NotRequired[Code | None]
    resolved_by: NotRequired[str | None]  #: Id of the request that has posted or voided this hold.
    seq: int  #: The position in the log: the number of the event.
    status: TransferStatus  #: What became of it.
    time: int  #: When it was requested, in milliseconds since the Unix epoch.
    transaction_id: str  #: Its id.


class VoidHold(TypedDict):
    """The release of a hold."""

    transaction_id: NotRequired[str | None]  #: The client's name for the request. It is executed once.


class VoidOf(TypedDict):
    """The hold that is voided."""

    hold_id: NotRequired[str | None]  #: The id of the hold.
    transaction_id: NotRequired[str | None]  #: With `hold_id`: the client's name for this request. Without it: the id of the hold.


class WalletAccount(TypedDict):
    """An account of the ledger."""

    account: str  #: Its name.
    balances: list[WalletBalance]  #: Its money, by currency. There is no entry for a currency that it never had.
    limits: NotRequired[list[BalanceLimits]]  #: The limits of its balances, at present.
    metadata: NotRequired[dict[str, Any] | None]  #: The owner's own strings, at present.
    moved_to: NotRequired[str | None]  #: The cluster where it is now, if it has moved. What is reserved here is in flight to it.
    number: int  #: Its number, by which operators know it.
    overdraft: bool  #: Whether transfers may take it below zero, at present.
    status: StatusName  #: What it may do with its money, at present.


class WalletAccounts(TypedDict):
    """Accounts, the newest first."""

    accounts: list[WalletAccount]  #: The accounts.
    next: NotRequired[str | None]  #: Where the next page begins (`before`); absent on the last one.


class WalletBalance(TypedDict):
    """An account's money in one currency."""

    available: Decimal  #: What can be spent.
    credits: NotRequired[Decimal | None]  #: All that it has received. `credits` minus `debits` is `available` plus `withheld`.
    currency: str  #: Which one.
    debits: NotRequired[Decimal | None]  #: All that it has paid; holds count once they are posted. Absent for an account that trades, and while the web node lacks the history to compute it.
    withheld: Decimal  #: What is reserved for open orders and holds.
