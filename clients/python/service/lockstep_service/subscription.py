"""Receives each publication exactly once and in order, across gateway failovers."""

import math
import time
from collections.abc import Iterator
from typing import NamedTuple, Self

from .errors import HistoryLost, Refused, Unavailable
from .link import Access, Link
from .protocol import Kind, Message

#: Switch gateways after this many seconds of silence, which is four missed heartbeats.
PATIENCE = 1.0


class Publication(NamedTuple):
    """A message that the service has published. Numbers rise, and skip the publications that are for other callers."""

    number: int
    body: bytes


class Cursor(NamedTuple):
    """A position among the publications. Store both fields, because a cluster that is restored from a backup reuses numbers."""

    next: int
    history: int


class Subscription:
    """A stream of publications with a connection of its own. Iterating over it blocks, and never ends."""

    def __init__(self, access: Access, cursor: Cursor) -> None:
        #: The position after the last publication that was returned. Store it for `Client.resume`.
        self.cursor = cursor
        self._link = Link(access)

    @classmethod
    def of_new(cls, access: Access, timeout: float) -> Self:
        """Subscribes to new publications, and waits until a gateway has said at which number they start."""
        subscription, deadline = cls(access, Cursor(0, 0)), time.monotonic() + timeout
        while not subscription.cursor.next:
            if time.monotonic() >= deadline:
                subscription.close()
                raise Unavailable(f"no gateway has accepted the subscription in time ({subscription._link.last_failure})")
            subscription._poll(deadline)
        return subscription

    def next_within(self, seconds: float) -> Publication | None:
        """Returns the next publication, or None if there is none in time. Raises HistoryLost or Refused."""
        deadline = time.monotonic() + seconds
        publication = self._poll(deadline)
        while publication is None and time.monotonic() < deadline:
            publication = self._poll(deadline)
        return publication

    def _poll(self, deadline: float) -> Publication | None:
        """Handles at most one message."""
        try:
            message = self._receive(deadline)
        except (OSError, Refused) as error:
            self._link.fail_over(error)
            return None
        return None if message is None else self._handle(message)

    def _receive(self, deadline: float) -> Message | None:
        if not self._link.is_open:
            self._link.open()
            self._link.send(Message(Kind.FOLLOW, number=self.cursor.next, payload=self.cursor.history.to_bytes(8, "little")))
        message = self._link.receive(min(deadline, self._link.heard_at + PATIENCE))
        if message is None and time.monotonic() >= self._link.heard_at + PATIENCE:
            raise TimeoutError("the gateway is silent")
        return message

    def _handle(self, message: Message) -> Publication | None:
        if message.kind == Kind.PUBLICATION and message.number == self.cursor.next:
            self.cursor = Cursor(message.number + 1, message.token)
            return Publication(message.number, message.payload)
        if message.kind == Kind.FOLLOWING and message.number >= self.cursor.next:
            self._link.forget_refusal()
            self.cursor = Cursor(message.number, message.token)
            return None
        self.close()
        if message.kind == Kind.ERROR and message.number:
            raise HistoryLost(message.reason())
        raise Refused(message.reason())

    def __iter__(self) -> Iterator[Publication]:
        while True:
            if (publication := self._poll(math.inf)) is not None:
                yield publication

    def close(self) -> None:
        self._link.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()
