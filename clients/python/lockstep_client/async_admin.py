"""The calls of the administration API for contracts, and their types. Written by clients/generate.py. Do not edit."""

from __future__ import annotations

from decimal import Decimal
from typing import Literal, NotRequired, TypeAlias, TypedDict, cast

from .async_transport import AsyncTransport


Code: TypeAlias = 'Literal["malformedRequest", "missingField", "repeatedField", "unknownField", "invalidField", "invalidTime", "notFound", "methodNotAllowed", "requestTimeout", "bodyTooLarge", "headTooLarge", "unauthorized", "tooManyRequests", "requestInProgress", "idempotencyKeyReused", "tradingDayEnded", "notCurrent", "exchangeUnreachable", "exchangeBusy", "orderTooOld", "outcomeUnknown", "historyUnavailable", "historyRemoved", "historyLost", "nothingToDo", "unknownSymbol", "unknownOrder", "orderFinished", "orderChanged", "unsupportedOrder", "tradingPhase", "zeroQuantity", "offLot", "quantityTooLarge", "quantityBelowFilled", "priceNotPositive", "offTick", "priceTooLarge", "outsideBands", "outsideCollar", "wouldMatch", "invalidStopPrice", "stopPriceReached", "invalidDisplayQuantity", "insufficientFunds", "insufficientShares", "orderQuantityLimit", "orderValueLimit", "positionLimit", "dayVolumeLimit", "openOrdersLimit", "notPermitted", "notVerified", "tradingStopped", "unknownAccount", "accountExists", "accountStatus", "accountMoved", "unknownCurrency", "unknownCluster", "tooManyDecimals", "unbalanced", "unknownTransfer", "holdFinished", "transactionIdReused", "accountInUse", "maxBalanceExceeded", "creditNotPermitted", "statusSetByOperator", "transitAccount", "reservedName", "linkChanged", "invalidGroup", "groupFailed", "notReversible", "alreadyReversed", "rejected"]'


class EndContract(TypedDict):
    """Stops trading in a contract for good and cancels its orders, or changes when that happens."""

    expiryTime: NotRequired[Time | None]
    reason: str  #: The reason for the audit trail, in ASCII.
    symbol: str  #: The contract.


class FeeTier(TypedDict):
    """The fee rates of one tier, as fractions of a trade's value."""

    makerFee: Decimal | str  #: The rate for resting orders. Negative for a rebate, which never exceeds the same trade's taker fee.
    takerFee: Decimal | str  #: The rate for orders filled on entry or in an auction.


class ListContract(TypedDict):
    """Lists a contract, which anyone may sell first and which ends in a payment between 0 and its cap."""

    cap: str  #: The highest final price, such as "1".
    currency: str  #: The asset in which it is paid.
    description: str  #: What it pays for, in one line. It never changes.
    expiryTime: Time  #: When trading stops.
    feeTiers: NotRequired[list[FeeTier] | None]  #: The fee rates by tier, charged on the lesser of the price and the cap less the price. Default: no fees.
    lot: NotRequired[str | None]  #: The lot size: order quantities must be multiples of it. Without `quantityDecimals`, quantities have as many decimal places as this value is written with. Default: "1".
    minimumValue: NotRequired[str | None]  #: The lowest value of an order.
    priceDecimals: NotRequired[int | None]  #: The decimal places of prices. Extra places allow a final price between two ticks.
    quantityDecimals: NotRequired[int | None]  #: The decimal places of quantities.
    reason: str  #: The reason for the audit trail, in ASCII.
    symbol: str  #: Its symbol, of up to 16 characters.
    tick: str  #: The tick size, such as "0.01". Without `priceDecimals`, prices have as many decimal places as this value is written with.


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


class Problem(TypedDict):
    """An error response in the problem details format of RFC 9457."""

    code: Code  #: The machine-readable error code.
    detail: str  #: What is wrong, and what to do about it.
    field: NotRequired[str | None]  #: The field, parameter or header that caused the error, if any.
    operation: NotRequired[int | None]  #: The position of the failed operation in its group, starting at 1.
    reason: NotRequired[str | None]  #: In the administration API, why the exchange rejected a command, such as `insufficientFunds`.
    status: int  #: The HTTP status.


class SettleContract(TypedDict):
    """Names the final price of a contract that has ended, and pays its positions. A repetition changes nothing."""

    price: str  #: The final price, from 0 to the cap.
    reason: str  #: The reason for the audit trail, in ASCII.
    symbol: str  #: The contract.


Stage: TypeAlias = 'Literal["done", "repeated", "needsApproval", "needsSignature", "accepted"]'


Time: TypeAlias = 'int | str'


class Unsigned(TypedDict):
    """An instruction that still needs the calling operator's signature."""

    bytes: str  #: The bytes to sign, in Base64.
    instruction: str  #: The instruction, in Base64.
    operator: str  #: The operator's name.


class AsyncAdminClient(AsyncTransport):
    """Lists, ends and settles contracts. It takes the `admin` addresses of web nodes, and an operator's key as the token."""

    async def list_contract(self, body: ListContract) -> Outcome:
        """Lists a contract, which anyone may sell first and which ends in a payment between 0 and its cap."""
        return cast("Outcome", await self._call("listContract", "POST", "/admin/v1/contracts", body=body))

    async def end_contract(self, body: EndContract) -> Outcome:
        """Stops trading in a contract for good and cancels its orders, or changes when that happens."""
        return cast("Outcome", await self._call("endContract", "POST", "/admin/v1/contracts/end", body=body))

    async def settle_contract(self, body: SettleContract) -> Outcome:
        """Names the final price of a contract that has ended, and pays its positions. A repetition changes nothing."""
        return cast("Outcome", await self._call("settleContract", "POST", "/admin/v1/contracts/settle", body=body))
