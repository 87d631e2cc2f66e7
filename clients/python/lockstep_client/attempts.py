"""Decides, without I/O, which requests are retried and what their caller is told. Both clients share these rules."""

import random
import uuid
from collections.abc import Mapping
from dataclasses import dataclass
from email.message import Message
from typing import Any

from . import exact
from .errors import LockstepError, OutcomeUnknown, Rejected, Unavailable

# A web node responds with these statuses before it executes anything.
RETRYABLE = (408, 429, 503)
DAY_ENDED = "tradingDayEnded"
NO_DAY = "the response lacks the header Trading-Day, without which a late retry could place an order twice: let your proxy pass it on"
# The field that makes each kind of request in a batch repeatable, where it is optional.
ID_FIELDS = {"place": "clientOrderId", "change": "idempotencyKey", "cancel": "idempotencyKey", "cancelAll": "idempotencyKey"}
ID_FIELDS |= dict.fromkeys(["status", "limits", "metadata"], "transaction_id")


class NotSent(Exception):
    """The connection or its TLS handshake failed, so the request never left this process."""


class NoResponse(Exception):
    """The request may have arrived, but no complete response did."""


@dataclass
class Response:
    status: int
    headers: Mapping[str, str] | Message
    body: bytes

    def parse(self) -> tuple[Any, Any]:
        """Returns the result and the problem, one of which is `None`."""
        try:
            content = exact.loads(self.body)
        except ValueError:
            content = None
        if isinstance(content, dict) and self.status < 300:
            return content, None
        if isinstance(content, dict) and {"status", "code", "detail"} <= content.keys():
            return None, content
        # A proxy may have passed the request on, whatever its own status says.
        raise NoResponse(f"the response with status {self.status} is not from a web node")


@dataclass
class Attempts:
    """What is known of one request."""

    is_write: bool
    is_ledger: bool
    is_repeatable: bool
    in_doubt: bool = False
    #: The caller supplied the first attempt's day, so an earlier call may have executed the request.
    is_resumed: bool = False

    def is_over(self, problem: Any) -> bool:
        """Records the problem of an attempt, and returns whether another attempt is useless."""
        if problem["code"] == DAY_ENDED:
            self.in_doubt |= self.is_resumed
            return self.in_doubt
        is_retryable = problem["status"] in RETRYABLE
        is_open = not is_retryable and (problem["status"] >= 500 or problem["code"] == "requestInProgress")
        self.in_doubt |= is_open and self.is_write
        # The ledger remembers a rejection under its id. A rejected order leaves its key free, so an earlier attempt can still succeed.
        if self.is_ledger and not is_open and problem["status"] in (409, 422):
            self.in_doubt = False
        return not (is_retryable or is_open and self.is_repeatable)

    def error(self, problem: Any, id: str | None, day: str | None = None) -> LockstepError:
        if self.in_doubt:
            return OutcomeUnknown(id, problem["detail"], day)
        return Unavailable(problem["detail"]) if is_transient(problem) else Rejected(problem)


@dataclass(eq=False)
class Item:
    """One request of a batch, with its latest result."""

    request: dict[str, Any]
    attempts: Attempts
    result: Any = None

    @property
    def problem(self) -> Any:
        return self.result.get("error")

    def outcome(self) -> Any:
        if not (self.problem and self.attempts.in_doubt):
            return self.result
        problem = unknown(f"{exact.dumps(self.request)} may have been executed: {self.problem['detail']}")
        return {"status": 504, "error": problem}


class BatchAttempts:
    """Tracks which requests of a batch still lack an outcome and are safe to send again."""

    def __init__(self, requests: list[Any], *, is_ledger: bool, is_resumed: bool) -> None:
        requests = [{kind: with_id(kind, fields) for kind, fields in request.items() if fields is not None} for request in requests]
        self.items = [Item(it, Attempts(True, is_ledger, True, is_resumed=is_resumed)) for it in requests]
        self.waiting = self.items
        self.is_answered = False

    @property
    def in_doubt(self) -> bool:
        return any(item.problem and item.attempts.in_doubt for item in self.items)

    def record(self, answer: Any, problem: Any) -> None:
        self.is_answered |= not problem
        for nth, item in enumerate(self.waiting):
            item.result = {"status": problem["status"], "error": problem} if problem else answer["results"][nth]
        self.waiting = [item for item in self.waiting if item.problem and not item.attempts.is_over(item.problem)]
        if self.in_doubt:
            # The whole batch has one day, which must not advance while any request is in doubt.
            self.waiting = [item for item in self.waiting if item.problem["code"] != DAY_ENDED]
        for at, item in enumerate(self.items):
            if "cancelAll" in item.request:
                unsafe = self._out_of_order(self.items[:at], item, self.items[at + 1 :])
                self.waiting = [other for other in self.waiting if other not in unsafe]

    def _out_of_order(self, earlier: list[Item], cancel: Item, later: list[Item]) -> list[Item]:
        """Returns the requests whose retry could take effect on the wrong side of a `cancelAll`."""
        if not cancel.problem:
            return [item for item in earlier if "place" in item.request]
        quotes = [item for item in later if "place" in item.request]
        is_overtaken = any(not item.problem or (item.attempts.in_doubt and not cancel.attempts.in_doubt) for item in quotes)
        # A late cancel would remove the new quotes, and quotes without their cancel would rest beside the old ones.
        return [cancel, *later] if is_overtaken or cancel not in self.waiting else []

    def outcome(self, day: str | None) -> Any:
        if self.items and not self.is_answered and not self.in_doubt:
            raise self.items[0].attempts.error(self.items[0].problem, None)
        return {"results": [item.outcome() for item in self.items], **({"firstAttemptDay": day} if day and self.in_doubt else {})}


def with_id(kind: str, fields: dict[str, Any]) -> dict[str, Any]:
    name = ID_FIELDS.get(kind)
    return fields | {name: fields.get(name) or str(uuid.uuid4())} if name else fields


def is_transient(problem: Any) -> bool:
    return bool(problem["status"] in RETRYABLE or problem["status"] >= 500 or problem["code"] == DAY_ENDED)


def unknown(detail: str) -> Any:
    return {"status": 504, "code": "outcomeUnknown", "detail": detail}


def backoff(failures: int) -> float:
    """Returns the seconds to wait, with jitter so that clients do not return all at once."""
    return min(0.01 * 2.0 ** min(failures, 10), 1) * random.uniform(0.5, 1)
