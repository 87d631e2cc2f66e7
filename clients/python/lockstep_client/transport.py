"""Sends a request until it has an outcome, and remembers whether an attempt may have been executed."""

import random
import ssl
import time
import uuid
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any
from urllib.parse import urlencode

import urllib3

from . import exact
from .errors import LockstepError, OutcomeUnknown, Rejected, Unavailable

# These take no id, so a repetition would act again.
NOT_REPEATABLE = {"createKey", "cancelParticipantOrders", "cancelParticipantOrder"}
# The hold's id is enough for these, and a new one would turn a program's own repetition into a conflict.
WITHOUT_KEY = {"postHold", "voidHold"}
BATCHES = {"batchOrders", "bulkTransfers"}
# The field that makes each kind of request in a batch repeatable, where it is optional.
ID_FIELDS = {"place": "clientOrderId", "change": "idempotencyKey", "cancel": "idempotencyKey"}
ID_FIELDS |= dict.fromkeys(["status", "limits", "metadata"], "transaction_id")


@dataclass
class Attempts:
    """What is known of one request."""

    is_write: bool
    is_ledger: bool
    is_repeatable: bool
    in_doubt: bool = False

    def is_over(self, problem: Any) -> bool:
        """Takes the problem of an attempt, and says whether another one is of no use."""
        is_turned_away = problem["status"] in (408, 429, 503)
        is_open = not is_turned_away and (problem["status"] >= 500 or problem["code"] == "requestInProgress")
        self.in_doubt |= is_open and self.is_write
        # The ledger remembers a rejection under its id. That of an order leaves the key free, so an earlier attempt can still succeed.
        if self.is_ledger and not is_open and problem["status"] in (409, 422):
            self.in_doubt = False
        return not (is_turned_away or is_open and self.is_repeatable)

    def error(self, problem: Any, id: str | None) -> LockstepError:
        if self.in_doubt:
            return OutcomeUnknown(id, problem["detail"])
        return Unavailable(problem["detail"]) if problem["status"] in (408, 429) or problem["status"] >= 500 else Rejected(problem)


def unknown(detail: str) -> Any:
    return {"status": 504, "code": "outcomeUnknown", "detail": detail}


def backoff(failures: int) -> float:
    """Seconds, spread so that clients do not return all at once."""
    return min(0.01 * 2.0 ** min(failures, 10), 1) * random.uniform(0.5, 1)


class Transport:
    def __init__(
        self, addresses: str | Sequence[str], token: str | None = None, *, patience: float = 30, timeout: float = 10, tls: ssl.SSLContext | None = None
    ) -> None:
        """A request is repeated for `patience` seconds, and each attempt may take `timeout`."""
        self.addresses = [address.strip().rstrip("/") for address in ([addresses] if isinstance(addresses, str) else addresses)]
        if not self.addresses or not all(address.startswith(("http://", "https://")) for address in self.addresses):
            raise ValueError(f"{addresses!r} are no addresses of web nodes: write them as in http://127.0.0.1:8080")
        self.token, self.patience, self.timeout, self.tls = token and token.strip(), patience, timeout, tls
        self._node = 0
        self._pool = urllib3.PoolManager(maxsize=32, retries=False, timeout=timeout, ssl_context=tls)

    def _call(
        self, name: str, method: str, path: str, query: dict[str, Any] | None = None, body: Any = None, takes_key: bool = False, key: str | None = None
    ) -> Any:
        is_ledger = path.startswith("/v1/wallet/")
        if name in BATCHES:
            return self._batch(path, body["requests"], is_ledger)
        id = key or next((body[field] for field in ("clientOrderId", "transaction_id", "id") if body and body.get(field)), None)
        if takes_key and not id and name not in WITHOUT_KEY:
            id = key = str(uuid.uuid4())
        given = {field: str(value).lower() if isinstance(value, bool) else value for field, value in (query or {}).items() if value is not None}
        path += f"?{urlencode(given)}" if given else ""
        attempts, retry = Attempts(method != "GET", is_ledger, name not in NOT_REPEATABLE), Retry(self)
        while True:
            result, problem = retry.send(method, path, body, key)
            if not problem:
                return result
            if attempts.is_over(problem) or not retry.wait(problem):
                raise attempts.error(problem, id)

    def _batch(self, path: str, requests: list[Any], is_ledger: bool) -> Any:
        """Repeats only the requests without an outcome. One that stays in doubt has the status 504."""
        requests = [{kind: with_id(kind, fields) for kind, fields in request.items() if fields is not None} for request in requests]
        attempts = [Attempts(True, is_ledger, "cancelAll" not in request) for request in requests]
        results: list[Any] = [None] * len(requests)
        waiting, retry, is_answered = list(range(len(requests))), Retry(self), False
        while waiting:
            answer, problem = retry.send("POST", path, {"requests": [requests[at] for at in waiting]}, None)
            is_answered |= not problem
            for nth, at in enumerate(waiting):
                results[at] = {"status": problem["status"], "error": problem} if problem else answer["results"][nth]
            waiting = [at for at in waiting if results[at].get("error") and not attempts[at].is_over(results[at]["error"])]
            if waiting and not retry.wait(results[waiting[0]]["error"]):
                break
        if requests and not is_answered and not any(each.in_doubt for each in attempts):
            raise attempts[0].error(results[0]["error"], None)
        for at, result in enumerate(results):
            if result.get("error") and attempts[at].in_doubt:
                results[at] = {"status": 504, "error": unknown(f"{exact.dumps(requests[at])} may have been executed: {result['error']['detail']}")}
        return {"results": results}


def with_id(kind: str, fields: dict[str, Any]) -> dict[str, Any]:
    return fields | {ID_FIELDS[kind]: fields.get(ID_FIELDS[kind]) or str(uuid.uuid4())} if kind in ID_FIELDS else fields


class Retry:
    """The attempts of one call, at one web node after the other."""

    def __init__(self, transport: Transport) -> None:
        self.transport, self.node = transport, transport._node
        self.deadline = time.monotonic() + transport.patience
        self.failures = self.retry_after = 0

    def send(self, method: str, path: str, body: Any, key: str | None) -> tuple[Any, Any]:
        """The result, or the problem."""
        address, token = self.transport.addresses[self.node], self.transport.token
        headers = {"Content-Type": "application/json"} | ({"Authorization": f"Bearer {token}"} if token else {}) | ({"Idempotency-Key": key} if key else {})
        self.retry_after = 0
        try:
            response = self.transport._pool.request(method, address + path, body=None if body is None else exact.dumps(body), headers=headers)
        except urllib3.exceptions.ConnectTimeoutError as error:
            # This includes refused connections and unknown names.
            return None, {"status": 503, "code": "exchangeUnreachable", "detail": f"{address}: {error}"}
        except urllib3.exceptions.HTTPError as error:
            return None, unknown(f"{address}: {error}")
        seconds = response.headers.get("Retry-After", "")
        self.retry_after = int(seconds) if seconds.isdecimal() else 0
        try:
            answer = exact.loads(response.data)
        except ValueError:
            answer = None
        if isinstance(answer, dict) and response.status < 300:
            return answer, None
        if isinstance(answer, dict) and {"status", "code", "detail"} <= answer.keys():
            return None, answer
        # A proxy may have passed the request on, whatever its own status says.
        return None, unknown(f"{address} has answered {response.status}, and not as a web node does")

    def wait(self, problem: Any) -> bool:
        """Waits for the next attempt, if there is time for one."""
        self.failures += 1
        count, is_limited = len(self.transport.addresses), problem["code"] == "tooManyRequests"
        if not is_limited:
            self.transport._node = self.node = (self.node + 1) % count
        pause = max(backoff(self.failures), self.retry_after if is_limited or self.failures % count == 0 else 0)
        if time.monotonic() + pause >= self.deadline:
            return False
        time.sleep(pause)
        return True
