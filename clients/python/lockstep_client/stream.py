"""One channel of the WebSocket, continued at another web node when its connection fails."""

import json
import time
from collections.abc import Generator
from decimal import Decimal
from typing import Any, Literal, Required, Self, TypeAlias, TypedDict

from websockets.exceptions import WebSocketException
from websockets.sync.client import connect

from . import exact
from .calls import Calls
from .errors import Rejected, StreamGap, Unavailable
from .transport import backoff
from .types import Bar, Fill, Order, PostingView, Ticker, Trade

Channel: TypeAlias = Literal["book", "ticker", "phases", "trades", "candles", "orders", "postings"]
PING_SECONDS = 5
POLL_SECONDS = 0.2
# The records of a channel that a snapshot does not have all of.
RECORDS = {"trades": "trades", "orders": "executions"}


class Message(TypedDict, total=False):
    """The changes from `after` to `seq`. Without `after` it is a snapshot, which replaces the book or the open orders."""

    channel: Required[Channel]
    seq: Required[int]
    after: int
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


class Subscription:
    """An iterator of messages, which connects when it is first read. It misses no posting, execution or trade."""

    def __init__(self, client: Calls, fields: dict[str, str], after: int | None) -> None:
        self.seq = after
        """The position of the last message, at which a later subscription can continue."""
        self._client, self._fields, self._is_closed = client, fields, False
        self._last_id: int | None = None
        self._messages = self._follow()

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> Message:
        return next(self._messages)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Ends the iteration, also from another thread."""
        self._is_closed = True
        try:
            self._messages.close()
        except ValueError:
            pass  # The thread that reads it notices the flag.

    def _follow(self) -> Generator[Message, None, None]:
        addresses, node, failures, failing_since = self._client.addresses, self._client._node, 0, 0.0
        while not self._is_closed:
            try:
                for message in self._receive(addresses[node % len(addresses)]):
                    failures = 0
                    if message:
                        yield message
            except (OSError, WebSocketException) as error:
                failing_since = failing_since if failures else time.monotonic()
                node, failures = node + 1, failures + 1
                if time.monotonic() - failing_since >= self._client.patience:
                    raise Unavailable(str(error)) from error
                time.sleep(backoff(failures))

    def _receive(self, address: str) -> Generator[Message | None, None, None]:
        """The messages of one connection, and `None` while it is quiet."""
        client = self._client
        token = client.token if self._fields["subscribe"] in ("orders", "postings") else None
        url, tls = f"ws{address.removeprefix('http')}/v1/stream", client.tls if address.startswith("https") else None
        with connect(url, ssl=tls, proxy=None, open_timeout=client.timeout, close_timeout=1, ping_interval=PING_SECONDS, ping_timeout=PING_SECONDS, max_size=None) as socket:
            socket.send(json.dumps({name: value for name, value in {**self._fields, "token": token, "after": self.seq}.items() if value is not None}))
            position = self.seq
            while not self._is_closed:
                try:
                    message = exact.loads(socket.recv(POLL_SECONDS))
                except TimeoutError:
                    yield None
                    continue
                if problem := message.get("error"):
                    raise ConnectionError(problem["detail"]) if problem["status"] == 429 or problem["status"] >= 500 else Rejected(problem)
                if position is not None and message.get("after", 0) > position:
                    raise ConnectionError(f"{address} has left out the changes after {position}")
                self._complete(message)
                position = message["seq"]
                # A snapshot in several parts cannot be continued in its middle.
                self.seq = None if message.get("more") else position
                yield message

    def _complete(self, message: Any) -> None:
        """Gives a later snapshot the records since the last message, and drops the trades that an update repeats."""
        if not (name := RECORDS.get(message["channel"])):
            return
        last = self._last_id
        if "after" not in message and last is not None:
            message[name] = self._fetch(name, last, max((int(record["id"]) for record in message[name]), default=last))
        elif "after" not in message and self.seq is not None:
            raise StreamGap(f"the web node cannot continue after {self.seq}: subscribe without `after`, and list the missing {name}")
        elif name == "trades" and last is not None:
            message[name] = [trade for trade in message[name] if int(trade["id"]) > last or trade["state"] in ("busted", "corrected")]
        if message[name] or "after" not in message:
            self._last_id = max([last or 0, *(int(record["id"]) for record in message[name])])

    def _fetch(self, name: str, after: int, last: int) -> list[Any]:
        path = "marketdata/trades" if name == "trades" else "participant/execution" if "scope" in self._fields else "execution"
        records: list[Any] = []
        cursor, deadline = after, time.monotonic() + self._client.patience
        while after < last:
            page = self._client._call(name, "GET", f"/v1/{path}", {"symbol": self._fields.get("symbol"), "after": cursor, "limit": 1000})
            records += [record for record in page[name] if int(record["id"]) <= last]
            # Both sides of a trade have its id, and a page may end between them.
            if page.get("next") and page[name] and int(page[name][-1]["id"]) <= last:
                cursor = page["next"]
                continue
            cursor = after = max([after, *(int(record["id"]) for record in records[-1:] + page[name])])
            if after < last:
                if time.monotonic() >= deadline:
                    raise StreamGap(f"no web node has the {name} after {after}")
                time.sleep(POLL_SECONDS)  # This web node is behind the one that has sent the snapshot.
        return records
