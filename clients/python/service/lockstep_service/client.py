"""Requests. Each has a number within the client's session, by which the cluster recognises a retry and repeats its reply."""

import contextlib
import secrets
import ssl
import time
from collections.abc import Iterable
from dataclasses import dataclass
from typing import Self

from .errors import Panicked, Refused, ReplyLost, TooLarge, Unavailable, Unknown
from .link import RETRY_INTERVAL, Access, Link, is_loopback, parse_address
from .protocol import MAX_REQUEST_BYTES, READS_LONG_REPLIES, Kind, Message
from .subscription import Cursor, Subscription

#: The seconds to wait for a reply before switching gateways. This is longer than a failover takes with the default timeouts.
PATIENCE = 0.6
#: A gateway closes an idle connection after twice as many seconds. A request written to it would count as possibly executed.
MAX_IDLE = 30.0


@dataclass
class Pending:
    """The request that is being sent."""

    body: bytes
    deadline: float
    #: How many copies were sent and not rejected. While this is above zero, the request may have been executed.
    copies: int = 0

    def check_not_executed(self, reason: str) -> None:
        if self.copies:
            raise Unknown(f"the request may have been executed, but there is no reply ({reason}). Read the state before you send it again")


class Client:
    """Retries each request, at one gateway after the other, until it has a reply. Retries never execute a request twice.

    `gateways` are addresses of the form host:port. `tls` holds the trusted authorities and, if the caller has one, its
    certificate. `caller` is the name to log on with, proved by `password` or by that certificate. A request is retried for
    `timeout` seconds; a logon that has begun may take up to ten more.

    Beyond loopback, a password needs `tls`. `allow_unencrypted` sends it without, so that anybody on the path can read it.

    A client has one request in flight. Give each thread and each process a client of its own.
    """

    def __init__(
        self,
        gateways: Iterable[str],
        *,
        tls: ssl.SSLContext | None = None,
        caller: str | None = None,
        password: str = "",
        timeout: float = 30.0,
        allow_unencrypted: bool = False,
    ) -> None:
        addresses = [parse_address(gateway) for gateway in ([gateways] if isinstance(gateways, str) else gateways)]
        if not addresses:
            raise ValueError("there is no gateway: name at least one, as host:port")
        if password and caller is None:
            raise ValueError("a password needs the name of its caller: add caller=")
        exposed = [host for host, _ in addresses if not is_loopback(host)]
        if password and exposed and tls is None and not allow_unencrypted:
            raise ValueError(
                f"the password would cross the network to {exposed[0]} unencrypted: use the gateways' clients_tls addresses, with "
                'tls=ssl.create_default_context(cafile="ca.pem"). On a private link, allow_unencrypted=True sends it anyway'
            )
        self.timeout = timeout
        self._link = Link(Access(addresses, tls, None if caller is None else f"{caller}\0{password}".encode()))
        self._token = secrets.randbits(64)
        self._session = 0
        self._number = 0

    def request(self, body: bytes | str) -> bytes:
        """Sends a request, and returns its reply. Text is sent as UTF-8. Raises a subclass of `Error` if there is no reply."""
        pending = Pending(body.encode() if isinstance(body, str) else body, time.monotonic() + self.timeout)
        if len(pending.body) > MAX_REQUEST_BYTES:
            raise TooLarge(f"not executed: the request has {len(pending.body)} bytes, and the limit is {MAX_REQUEST_BYTES}. Split it")
        if time.monotonic() - self._link.heard_at > MAX_IDLE:
            self._link.close()
        self._number += 1
        try:
            return self._try_gateways(pending)
        except (Refused, Unavailable):
            pending.check_not_executed(self._link.last_failure)
            raise

    def _try_gateways(self, pending: Pending) -> bytes:
        while time.monotonic() < pending.deadline:
            try:
                return self._try_gateway(pending)
            except (OSError, Refused) as error:
                self._link.fail_over(error)
        raise Unavailable(f"not executed: no gateway has accepted the request in time ({self._link.last_failure}). Check the cluster's `status`")

    def _try_gateway(self, pending: Pending) -> bytes:
        if not self._link.is_open:
            self._link.open()
        until = min(time.monotonic() + PATIENCE, pending.deadline)
        while time.monotonic() < until:
            answer = self._exchange(pending)
            self._link.forget_refusal()
            if answer.kind == Kind.REPLY:
                return answer.payload
            self._prepare_retry(pending, answer)
        raise TimeoutError("the gateway is busy")

    def _exchange(self, pending: Pending) -> Message:
        """Sends the request, or first asks for a session, and returns the response to that message."""
        kind, payload = (Kind.REQUEST, pending.body) if self._session else (Kind.OPEN, READS_LONG_REPLIES)
        pending.copies += kind == Kind.REQUEST
        self._link.send(Message(kind, self._session, self._token, self._number, payload))
        sent_at = time.monotonic()
        # A long reply takes time, so the patience starts again whenever a part of it has arrived.
        while time.monotonic() < (until := min(max(sent_at, self._link.heard_at) + PATIENCE, pending.deadline)):
            answer = self._link.receive(until)
            if answer is None:
                continue
            if answer.kind == Kind.ERROR:
                raise Refused(answer.reason())
            # Other numbers belong to earlier requests, whose wait was interrupted.
            if (answer.token, answer.number) == (self._token, self._number):
                return answer
        raise TimeoutError("the gateway has not responded")

    def _prepare_retry(self, pending: Pending, answer: Message) -> None:
        """Handles a response other than the reply. Raises an error if the request must not be sent again."""
        match answer.kind:
            case Kind.OPENED:
                self._session = answer.session
            case Kind.BUSY:
                pending.copies -= bool(self._session)
                time.sleep(RETRY_INTERVAL)
            case Kind.FAILED:
                raise Panicked("not executed: the request made the service panic, and was undone. The log of each engine has the message")
            case Kind.EXPIRED if answer.payload:
                raise ReplyLost(answer.payload.decode(errors="replace"))
            case Kind.EXPIRED:
                self._session = 0
                pending.copies -= 1
                # An earlier copy may have been executed before the session was evicted.
                pending.check_not_executed("its session has expired")
            case _:
                raise Refused(answer.reason())

    def follow(self) -> Subscription:
        """Subscribes to new publications, including all those of requests that are sent after this call."""
        return Subscription.of_new(self._link.access, self.timeout)

    def follow_from(self, number: int) -> Subscription:
        """Subscribes from the publication with this number. The first is 1. To continue an earlier subscription, use `resume`."""
        return self.resume(Cursor(number, 0))

    def resume(self, cursor: Cursor) -> Subscription:
        """Continues at a stored `Subscription.cursor`. The subscription raises HistoryLost if a restore has lost that position."""
        return Subscription(self._link.access, Cursor(max(cursor.next, 1), cursor.history))

    def close(self) -> None:
        """Ends the session, so that it does not push out those of other clients. Subscriptions continue."""
        if self._session:
            # The cluster eventually evicts a session that could not be closed.
            with contextlib.suppress(OSError):
                self._link.send(Message(Kind.CLOSE, self._session, self._token))
        self._session = 0
        self._link.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()
