# Written by clients/generate.py. Do not edit. The source is async_stream.py.
"""One channel of the WebSocket, continued at another web node when its connection fails."""

import json
import math
import time
from typing import Any, Self

from websockets.exceptions import WebSocketException

from . import exact
from .calls import Calls
from .network import Socket, sleep
from .attempts import backoff, is_transient
from .errors import LockstepError, Rejected, StreamGap, Unavailable
from .messages import Message

POLL_SECONDS = 0.2
# The records of a channel that a snapshot does not have all of.
RECORDS = {"trades": "trades", "orders": "executions"}


class Subscription:
    """An iterator of messages, which misses no posting, execution or trade."""

    def __init__(self, client: Calls, fields: dict[str, str], after: int | None, timeout: float | None = None) -> None:
        self.seq = after
        """The position of the last message, at which a later subscription can continue."""
        self.history = fields.get("history")
        """The history that `seq` belongs to. With it, a position that a restore has lost is rejected."""
        self.timeout = timeout
        """The seconds after which a read raises `TimeoutError`. The subscription can be read again afterwards."""
        self._client, self._fields, self._is_closed, self._closings = client, fields, False, client._closings
        self._node, self._failures, self._failing_since = client._node, 0, 0.0
        self._socket: Socket | None = None
        # This is the last `seq` received on the current connection, which reveals a gap.
        self._position = after
        self._last_id: int | None = None
        # A message stays here until it is delivered, so an interrupted read loses nothing.
        self._pending: Message | None = None
        self._start_error: LockstepError | None = None

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> Message:
        try:
            return self._read()
        except (LockstepError, StopIteration):
            self.close()
            raise

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Ends the iteration, even while another caller waits for a message."""
        self._is_closed = True
        self._disconnect()

    def _is_open(self) -> bool:
        return not self._is_closed and self._closings == self._client._closings

    def _start(self) -> None:
        """Waits for the snapshot, which fixes where the subscription begins. With `after`, there may be none, so connecting suffices."""
        deadline = time.monotonic() + self._client.patience + self._client.timeout
        try:
            while self._is_open() and not (self._pending if self.seq is None else self._socket):
                if time.monotonic() >= deadline:
                    raise Unavailable("the web node has sent no snapshot")
                self._poll(POLL_SECONDS)
        except LockstepError as error:
            # Programs catch the errors of a subscription around their reads.
            self._start_error = error
            self._disconnect()

    def _read(self) -> Message:
        deadline = time.monotonic() + (math.inf if self.timeout is None else self.timeout)
        while self._is_open():
            if self._start_error:
                raise self._start_error
            if message := self._pending:
                self._complete(message)
                # A snapshot in several parts cannot be continued in its middle.
                self._pending, self.seq = None, None if message.get("more") else message["seq"]
                self.history = message.get("history")
                return message
            self._poll(max(0, min(POLL_SECONDS, deadline - time.monotonic())))
            if self._pending is None and time.monotonic() >= deadline:
                raise TimeoutError(f"no message has arrived within {self.timeout} seconds")
        raise StopIteration

    def _poll(self, seconds: float) -> None:
        try:
            socket = self._socket or self._connect()
            if (text := socket.receive(seconds)) is not None:
                self._accept(exact.loads(text))
            self._failures = 0
        except (OSError, WebSocketException) as error:
            self._disconnect()
            if self._is_open():
                self._fail_over(error)

    def _connect(self) -> Socket:
        client = self._client
        address = client.addresses[self._node % len(client.addresses)]
        token = client.token if self._fields["subscribe"] in ("orders", "postings", "accounts", "positions") else None
        request = {**self._fields, "token": token, "after": self.seq, "history": self.history}
        socket = client._network.open_socket(f"ws{address.removeprefix('http')}/v1/stream")
        socket.send(json.dumps({name: value for name, value in request.items() if value is not None}))
        self._socket, self._position = socket, self.seq
        return socket

    def _disconnect(self) -> None:
        socket, self._socket = self._socket, None
        if socket:
            socket.close()

    def _fail_over(self, error: Exception) -> None:
        if not self._failures:
            self._failing_since = time.monotonic()
        self._node, self._failures = self._node + 1, self._failures + 1
        if time.monotonic() - self._failing_since >= self._client.patience:
            raise Unavailable(str(error)) from error
        sleep(backoff(self._failures))

    def _accept(self, message: Any) -> None:
        if problem := message.get("error"):
            raise ConnectionError(problem["detail"]) if is_transient(problem) else Rejected(problem)
        if self._position is not None and message.get("after", 0) > self._position:
            raise ConnectionError(f"the web node has left out the changes after {self._position}")
        self._pending, self._position = message, message["seq"]

    def _complete(self, message: Any) -> None:
        """Gives a later snapshot the records since the last message, and drops the trades that an update repeats."""
        if not (name := RECORDS.get(message["channel"])):
            return
        last = self._last_id
        # In market data, `history` changes only with a restore, after which the ids of trades are used again.
        if name == "trades" and last is not None and message.get("history") not in (None, self.history):
            raise StreamGap("the exchange was restored, and may have lost trades that you have received: subscribe again")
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
                sleep(POLL_SECONDS)  # This web node is behind the one that has sent the snapshot.
        return records
