"""The types of the WebSocket, which the OpenAPI document does not describe."""

from decimal import Decimal
from typing import Any, Literal, Required, TypeAlias, TypedDict

from .types import AccountChange, Bar, ContractPosition, Fill, Order, PostingView, Ticker, Trade

Channel: TypeAlias = Literal["book", "ticker", "phases", "trades", "candles", "orders", "postings", "accounts", "positions"]


class Message(TypedDict, total=False):
    """The changes from `after` to `seq`. Without `after` it is a snapshot, which replaces the book, the open orders or the positions."""

    channel: Required[Channel]
    seq: Required[int]
    after: int
    history: str | None
    more: bool
    symbol: str
    bids: list[list[Decimal]]
    asks: list[list[Decimal]]
    ticker: Ticker
    phases: list[dict[str, Any]]
    trades: list[Trade]
    candles: list[Bar]
    orders: list[Order]
    executions: list[Fill]
    postings: list[PostingView]
    changes: list[AccountChange]
    positions: list[ContractPosition]
