"""Why a call has no result. Only after `OutcomeUnknown` may it have had an effect."""

from typing import Any

from .types import Problem


class LockstepError(Exception):
    """Any of the errors below."""

    def __reduce__(self) -> tuple[Any, ...]:
        # By default, unpickling passes the message to `__init__`, whose parameters differ. That failure hangs a process pool.
        return _restore, (type(self), self.args), vars(self)


def _restore(kind: type[LockstepError], args: tuple[Any, ...]) -> LockstepError:
    return kind.__new__(kind, *args)


class Rejected(LockstepError):
    """The exchange has rejected the request. `code` keeps its meaning."""

    def __init__(self, problem: Problem) -> None:
        super().__init__(f"{problem['detail']} ({problem['code']})")
        self.problem, self.status, self.code, self.field = problem, problem["status"], problem["code"], problem.get("field")


class Unavailable(LockstepError):
    """No web node has accepted the request in time."""

    def __init__(self, cause: str) -> None:
        super().__init__(f"not executed: no web node has accepted it in time. The last attempt: {cause}")


class OutcomeUnknown(LockstepError):
    """The request may have been executed, or may still be. `id` is its idempotency key or transaction id, if it has one.

    Ids of orders expire with the trading day, so pass `first_attempt_day` to your own retry or lookup of an order.
    """

    def __init__(self, id: str | None, cause: str, first_attempt_day: str | None = None) -> None:
        remedy = f"Look up {id!r}, or repeat it under that id" if id else "Read the state before you repeat it"
        remedy += f", with first_attempt_day={first_attempt_day!r}" if first_attempt_day else ""
        super().__init__(f"the request may have been executed. {remedy}. The last attempt: {cause}")
        self.id, self.first_attempt_day = id, first_attempt_day


class StreamGap(LockstepError):
    """The web node cannot continue a channel at the given position, or a restore has lost that position."""
