"""The calls of the administration API for contracts, and their types. Written by clients/generate.py. Do not edit."""

from __future__ import annotations

from collections.abc import AsyncIterator
from decimal import Decimal
from typing import Literal, NotRequired, TypeAlias, TypedDict, cast

from .async_transport import AsyncTransport


class ClarifyContract(TypedDict):
    """Adds a dated clarification to the rules. It cannot be changed."""

    event: NotRequired[str | None]  #: The event, for all of its outcomes.
    reason: str  #: The reason for the audit trail, in ASCII.
    symbol: NotRequired[str | None]  #: The contract, unless `event` is given.
    text: str  #: The clarification, in up to 2,000 bytes.


Code: TypeAlias = 'Literal["malformedRequest", "missingField", "repeatedField", "unknownField", "invalidField", "invalidTime", "notFound", "methodNotAllowed", "requestTimeout", "bodyTooLarge", "headTooLarge", "unauthorized", "tooManyRequests", "requestInProgress", "idempotencyKeyReused", "tradingDayEnded", "notCurrent", "exchangeUnreachable", "exchangeBusy", "orderTooOld", "outcomeUnknown", "historyUnavailable", "historyRemoved", "historyLost", "nothingToDo", "unknownSymbol", "unknownOrder", "orderFinished", "orderChanged", "unsupportedOrder", "tradingPhase", "zeroQuantity", "offLot", "quantityTooLarge", "quantityBelowFilled", "priceNotPositive", "offTick", "priceTooLarge", "outsideBands", "outsideCollar", "wouldMatch", "invalidStopPrice", "stopPriceReached", "invalidDisplayQuantity", "insufficientFunds", "insufficientShares", "orderQuantityLimit", "orderValueLimit", "positionLimit", "dayVolumeLimit", "openOrdersLimit", "notPermitted", "notVerified", "tradingStopped", "unknownAccount", "accountExists", "accountStatus", "accountMoved", "unknownCurrency", "unknownCluster", "tooManyDecimals", "unbalanced", "unknownTransfer", "holdFinished", "transactionIdReused", "accountInUse", "maxBalanceExceeded", "booksClosed", "creditNotPermitted", "statusSetByOperator", "transitAccount", "reservedName", "linkChanged", "invalidGroup", "groupFailed", "notReversible", "alreadyReversed", "rejected"]'


class ContractListing(TypedDict):
    """Lists a contract, which anyone may sell first and which ends in a payment between 0 and its cap."""

    cap: str  #: The highest final price, such as "1".
    category: NotRequired[str | None]  #: The category in the catalogue.
    currency: str  #: The asset in which it is paid.
    description: str  #: The question, or the name of the outcome, in one line. It never changes.
    event: NotRequired[str | None]  #: An event that still trades, to which this adds an outcome. It needs the event's currency, cap and price decimals.
    expiryTime: Time  #: When trading stops.
    feeTiers: NotRequired[list[FeeTier] | None]  #: The fee rates by tier, charged on the lesser of the price and the cap less the price. Default: no fees.
    lot: NotRequired[str | None]  #: The lot size: order quantities must be multiples of it. Without `quantityDecimals`, quantities have as many decimal places as this value is written with. Default: "1".
    minimumValue: NotRequired[str | None]  #: The least that an order may cost, unless it closes a position.
    positionLimit: NotRequired[str | None]  #: The largest position of a customer, long or short. It can only tighten the customers' general limit.
    priceDecimals: NotRequired[int | None]  #: The decimal places of prices. Extra places allow a final price between two ticks.
    quantityDecimals: NotRequired[int | None]  #: The decimal places of quantities.
    rules: NotRequired[str | None]  #: What decides the result, in up to 7,000 bytes. They never change, but can be clarified.
    source: NotRequired[str | None]  #: Where the result is published.
    startTime: NotRequired[Time | None]
    symbol: str  #: Its symbol, of up to 16 characters.
    tick: str  #: The tick size, such as "0.01". Without `priceDecimals`, prices have as many decimal places as this value is written with.
    waitSeconds: NotRequired[int | None]  #: The time from the announcement of the result to its payment, in which the result can be stopped. It never changes. Default: 3600, or that of the event.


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


class ContractVerdict(TypedDict):
    """Announces the result after trading has ended. The positions are paid once the waiting time has passed. Until then, another result replaces this one and waits again. A repetition changes nothing."""

    event: NotRequired[str | None]  #: The event, for all of its outcomes.
    noneOfThese: NotRequired[bool | None]  #: True lets the final prices of the event sum to less than the cap, as when no outcome has won.
    price: NotRequired[str | None]  #: The final price of a contract, from 0 to the cap. One outcome of an event can settle alone only at 0.
    prices: NotRequired[list[OutcomePrice] | None]  #: In place of `winner`: final prices that sum to the cap. Other outcomes get 0.
    symbol: NotRequired[str | None]  #: The contract, unless `event` is given.
    void: NotRequired[bool | None]  #: True shows the result as void. It is paid at the stated prices all the same.
    winner: NotRequired[str | None]  #: The outcome of the event that gets the cap. All others get 0.


class EndContract(TypedDict):
    """Stops trading for good and cancels the orders, or changes when that happens."""

    event: NotRequired[str | None]  #: The event, for all of its outcomes.
    expiryTime: NotRequired[Time | None]
    reason: str  #: The reason for the audit trail, in ASCII.
    symbol: NotRequired[str | None]  #: The contract, unless `event` is given.


class EventOutcome(TypedDict):
    """A possible answer of an event."""

    description: str  #: Its name, in one line.
    symbol: str  #: The symbol of its contract.


class FeeTier(TypedDict):
    """The fee rates of one tier, as fractions of a trade's value."""

    makerFee: Decimal | str  #: The rate for resting orders. Negative for a rebate, which never exceeds the same trade's taker fee.
    takerFee: Decimal | str  #: The rate for orders filled on entry or in an auction.


class HaltContract(TypedDict):
    """Halts trading, and holds the payment of an announced result."""

    event: NotRequired[str | None]  #: The event, for all of its outcomes.
    reason: str  #: The reason for the audit trail, in ASCII.
    symbol: NotRequired[str | None]  #: The contract, unless `event` is given.


class ListContract(TypedDict):
    """Lists a contract, which anyone may sell first and which ends in a payment between 0 and its cap."""

    cap: str  #: The highest final price, such as "1".
    category: NotRequired[str | None]  #: The category in the catalogue.
    currency: str  #: The asset in which it is paid.
    description: str  #: The question, or the name of the outcome, in one line. It never changes.
    event: NotRequired[str | None]  #: An event that still trades, to which this adds an outcome. It needs the event's currency, cap and price decimals.
    expiryTime: Time  #: When trading stops.
    feeTiers: NotRequired[list[FeeTier] | None]  #: The fee rates by tier, charged on the lesser of the price and the cap less the price. Default: no fees.
    lot: NotRequired[str | None]  #: The lot size: order quantities must be multiples of it. Without `quantityDecimals`, quantities have as many decimal places as this value is written with. Default: "1".
    minimumValue: NotRequired[str | None]  #: The least that an order may cost, unless it closes a position.
    positionLimit: NotRequired[str | None]  #: The largest position of a customer, long or short. It can only tighten the customers' general limit.
    priceDecimals: NotRequired[int | None]  #: The decimal places of prices. Extra places allow a final price between two ticks.
    quantityDecimals: NotRequired[int | None]  #: The decimal places of quantities.
    reason: str  #: The reason for the audit trail, in ASCII.
    rules: NotRequired[str | None]  #: What decides the result, in up to 7,000 bytes. They never change, but can be clarified.
    source: NotRequired[str | None]  #: Where the result is published.
    startTime: NotRequired[Time | None]
    symbol: str  #: Its symbol, of up to 16 characters.
    tick: str  #: The tick size, such as "0.01". Without `priceDecimals`, prices have as many decimal places as this value is written with.
    waitSeconds: NotRequired[int | None]  #: The time from the announcement of the result to its payment, in which the result can be stopped. It never changes. Default: 3600, or that of the event.


class ListContracts(TypedDict):
    """Lists many contracts with one approval: all of them, or none."""

    contracts: list[ContractListing]  #: Up to 1,000 contracts.
    reason: str  #: The reason for the audit trail, in ASCII.


class ListEvent(TypedDict):
    """Lists an event: contracts of which at most one wins. All of them open, or none."""

    cap: str  #: The highest final price, such as "1".
    category: NotRequired[str | None]  #: The category in the catalogue.
    currency: str  #: The asset in which it is paid.
    event: str  #: Its symbol, of up to 16 characters.
    expiryTime: Time  #: When trading stops.
    feeTiers: NotRequired[list[FeeTier] | None]  #: The fee rates by tier, charged on the lesser of the price and the cap less the price. Default: no fees.
    lot: NotRequired[str | None]  #: The lot size: order quantities must be multiples of it. Without `quantityDecimals`, quantities have as many decimal places as this value is written with. Default: "1".
    minimumValue: NotRequired[str | None]  #: The least that an order may cost, unless it closes a position.
    outcomes: list[EventOutcome]  #: Up to 1,000 possible answers. Each becomes a contract with a pool of its own.
    positionLimit: NotRequired[str | None]  #: The largest position of a customer, long or short. It can only tighten the customers' general limit.
    priceDecimals: NotRequired[int | None]  #: The decimal places of prices. Extra places allow a final price between two ticks.
    quantityDecimals: NotRequired[int | None]  #: The decimal places of quantities.
    reason: str  #: The reason for the audit trail, in ASCII.
    rules: NotRequired[str | None]  #: What decides the result, in up to 7,000 bytes. They never change, but can be clarified.
    source: NotRequired[str | None]  #: Where the result is published.
    startTime: NotRequired[Time | None]
    tick: str  #: The tick size, such as "0.01". Without `priceDecimals`, prices have as many decimal places as this value is written with.
    title: str  #: The question, in one line. It never changes.
    waitSeconds: NotRequired[int | None]  #: The time from the announcement of the result to its payment, in which the result can be stopped. It never changes. Default: 3600, or that of the event.


class Outcome(TypedDict):
    """The outcome of a request."""

    approval: NotRequired[str | None]  #: The id with which a second operator approves the instruction.
    key: NotRequired[str | None]  #: The id of the API key that was created or revoked.
    participant: NotRequired[int | None]  #: The participant that was created.
    secret: NotRequired[str | None]  #: The token of a new API key, or the password of a session. It is stored nowhere.
    seq: NotRequired[int | None]  #: The command's sequence number in the log.
    status: Stage  #: The instruction's status.
    summary: str  #: What was done or is to be done, in words.
    unsigned: NotRequired[Unsigned | None]
    unsignedParts: NotRequired[list[Unsigned]]  #: The parts of a long instruction. Sign and send them in this order, before `unsigned`.


class OutcomePrice(TypedDict):
    """The final price of one outcome."""

    price: str  #: Its final price.
    symbol: str  #: The outcome.


class PositionSettlement(TypedDict):
    """The payment that ended a position."""

    paid: Decimal  #: What the account received.
    price: Decimal  #: The final price.
    quantity: Decimal  #: The quantity that the position had.


class Problem(TypedDict):
    """An error response in the problem details format of RFC 9457."""

    code: Code  #: The machine-readable error code.
    detail: str  #: What is wrong, and what to do about it.
    field: NotRequired[str | None]  #: The field, parameter or header that caused the error, if any.
    operation: NotRequired[int | None]  #: The position of the failed operation in its group, starting at 1.
    reason: NotRequired[str | None]  #: In the administration API, why the exchange rejected a command, such as `insufficientFunds`.
    status: int  #: The HTTP status.


class ResumeContract(TypedDict):
    """Ends a halt. An announced result starts its wait again."""

    event: NotRequired[str | None]  #: The event, for all of its outcomes.
    reason: str  #: The reason for the audit trail, in ASCII.
    symbol: NotRequired[str | None]  #: The contract, unless `event` is given.


class SettleContract(TypedDict):
    """Announces the result after trading has ended. The positions are paid once the waiting time has passed. Until then, another result replaces this one and waits again. A repetition changes nothing."""

    event: NotRequired[str | None]  #: The event, for all of its outcomes.
    noneOfThese: NotRequired[bool | None]  #: True lets the final prices of the event sum to less than the cap, as when no outcome has won.
    price: NotRequired[str | None]  #: The final price of a contract, from 0 to the cap. One outcome of an event can settle alone only at 0.
    prices: NotRequired[list[OutcomePrice] | None]  #: In place of `winner`: final prices that sum to the cap. Other outcomes get 0.
    reason: str  #: The reason for the audit trail, in ASCII.
    symbol: NotRequired[str | None]  #: The contract, unless `event` is given.
    void: NotRequired[bool | None]  #: True shows the result as void. It is paid at the stated prices all the same.
    winner: NotRequired[str | None]  #: The outcome of the event that gets the cap. All others get 0.


class SettleContracts(TypedDict):
    """Announces many results with one approval: all of them, or none."""

    reason: str  #: The reason for the audit trail, in ASCII.
    results: list[ContractVerdict]  #: Up to 1,000 results, each of another contract or event.


Stage: TypeAlias = 'Literal["done", "repeated", "needsApproval", "needsSignature", "accepted"]'


class StopResult(TypedDict):
    """Withdraws an announced result before it pays, with those of the other outcomes of its event. One operator is enough."""

    event: NotRequired[str | None]  #: The event, for all of its outcomes.
    reason: str  #: The reason for the audit trail, in ASCII.
    symbol: NotRequired[str | None]  #: The contract, unless `event` is given.


Time: TypeAlias = 'int | str'


class Unsigned(TypedDict):
    """An instruction that still needs the calling operator's signature."""

    bytes: str  #: The bytes to sign, in Base64.
    instruction: str  #: The instruction, in Base64.
    operator: str  #: The operator's name.


class AsyncAdminClient(AsyncTransport):
    """Lists, ends and settles contracts and events. It takes the `admin` addresses of web nodes, and an operator's key as the token."""

    async def list_contract(self, body: ListContract) -> Outcome:
        """Lists a contract, which anyone may sell first and which ends in a payment between 0 and its cap."""
        return cast("Outcome", await self._call("listContract", "POST", "/admin/v1/contracts", body=body))

    async def list_contracts(self, body: ListContracts) -> Outcome:
        """Lists many contracts with one approval: all of them, or none."""
        return cast("Outcome", await self._call("listContracts", "POST", "/admin/v1/contracts/bulk", body=body))

    async def clarify_contract(self, body: ClarifyContract) -> Outcome:
        """Adds a dated clarification to the rules. It cannot be changed."""
        return cast("Outcome", await self._call("clarifyContract", "POST", "/admin/v1/contracts/clarify", body=body))

    async def end_contract(self, body: EndContract) -> Outcome:
        """Stops trading for good and cancels the orders, or changes when that happens."""
        return cast("Outcome", await self._call("endContract", "POST", "/admin/v1/contracts/end", body=body))

    async def list_event(self, body: ListEvent) -> Outcome:
        """Lists an event: contracts of which at most one wins. All of them open, or none."""
        return cast("Outcome", await self._call("listEvent", "POST", "/admin/v1/contracts/events", body=body))

    async def halt_contract(self, body: HaltContract) -> Outcome:
        """Halts trading, and holds the payment of an announced result."""
        return cast("Outcome", await self._call("haltContract", "POST", "/admin/v1/contracts/halt", body=body))

    async def list_positions(self, *, symbol: str | None = None, participant: str | None = None, limit: int | None = None, after: str | None = None) -> ContractPositions:
        """"""
        return cast("ContractPositions", await self._call("listPositions", "GET", "/admin/v1/contracts/positions", {"symbol": symbol, "participant": participant, "limit": limit, "after": after}))

    def iter_positions(self, *, symbol: str | None = None, participant: str | None = None, limit: int | None = None, after: str | None = None) -> AsyncIterator[ContractPosition]:
        """Yields the records of all pages of `list_positions`. `limit` is the size of a page."""
        return self._records("listPositions", "GET", "/admin/v1/contracts/positions", {"symbol": symbol, "participant": participant, "limit": limit, "after": after}, "positions")

    async def resume_contract(self, body: ResumeContract) -> Outcome:
        """Ends a halt. An announced result starts its wait again."""
        return cast("Outcome", await self._call("resumeContract", "POST", "/admin/v1/contracts/resume", body=body))

    async def settle_contract(self, body: SettleContract) -> Outcome:
        """Announces the result after trading has ended. The positions are paid once the waiting time has passed. Until then, another result replaces this one and waits again. A repetition changes nothing."""
        return cast("Outcome", await self._call("settleContract", "POST", "/admin/v1/contracts/settle", body=body))

    async def settle_contracts(self, body: SettleContracts) -> Outcome:
        """Announces many results with one approval: all of them, or none."""
        return cast("Outcome", await self._call("settleContracts", "POST", "/admin/v1/contracts/settle/bulk", body=body))

    async def stop_result(self, body: StopResult) -> Outcome:
        """Withdraws an announced result before it pays, with those of the other outcomes of its event. One operator is enough."""
        return cast("Outcome", await self._call("stopResult", "POST", "/admin/v1/contracts/stop", body=body))
