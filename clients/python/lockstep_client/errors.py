"""Why a call has no result. Only after `OutcomeUnknown` may it have had an effect."""

from .types import Problem


class LockstepError(Exception):
    """Any of the errors below."""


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
    """The request may have been executed, or may still be. `id` is its idempotency key or transaction id, if it has one."""

    def __init__(self, id: str | None, cause: str) -> None:
        remedy = f"Look up {id!r}, or repeat it under that id" if id else "Read the state before you repeat it"
        super().__init__(f"the request may have been executed. {remedy}. The last attempt: {cause}")
        self.id = id


class StreamGap(LockstepError):
    """The web node cannot continue a channel at the given position."""
