# Written by clients/generate.py. Do not edit. The source is async_transport.py.
"""Sends a request to one web node after the other until it has an outcome. The rules for retries are in attempts.py."""

import json
import ssl
import time
import uuid
from collections.abc import Iterator, Sequence
from typing import Any, Self
from urllib.parse import unquote, urlencode

from . import cleartext, exact
from .network import Network, sleep
from .attempts import DAY_ENDED, NO_DAY, Attempts, BatchAttempts, NoResponse, NotSent, backoff, unknown
from .errors import Unavailable

# These take no id, so a repetition would act again.
NOT_REPEATABLE = {"createKey", "cancelParticipantOrders", "cancelParticipantOrder"}
# The hold's id is enough for these, and a new one would turn a program's own repetition into a conflict.
WITHOUT_KEY = {"postHold", "voidHold"}
BATCHES = {"batchOrders", "bulkTransfers"}
# An outdated trading day is safe, but would turn the first lost response into an unknown outcome.
DAY_CACHE_SECONDS = 600


class Transport:
    def __init__(
        self,
        addresses: str | Sequence[str],
        token: str | None = None,
        *,
        patience: float = 30,
        timeout: float = 10,
        tls: ssl.SSLContext | None = None,
        proxy: str | None = None,
        allow_unencrypted: bool = False,
    ) -> None:
        """A request is repeated for `patience` seconds, and each attempt may take `timeout`. `proxy` is the URL of an HTTP proxy.

        Beyond loopback, a token needs https:// addresses. `tls` can trust a private authority. `allow_unencrypted` sends the token
        without TLS, so that anybody on the path can read it.
        """
        self.addresses = [address.strip().rstrip("/") for address in ([addresses] if isinstance(addresses, str) else addresses)]
        if not self.addresses or not all(address.startswith(("http://", "https://")) for address in self.addresses):
            raise ValueError(f"{addresses!r} are no addresses of web nodes: write them as in http://127.0.0.1:8080")
        if proxy is not None and not proxy.startswith(("http://", "https://")):
            raise ValueError("proxy is not the URL of an HTTP proxy: write it as in http://127.0.0.1:3128")
        self._refusal = None if allow_unencrypted else cleartext.refusal(self.addresses, proxy, "allow_unencrypted=True")
        self.token, self.patience, self.timeout, self.tls = token and token.strip(), patience, timeout, tls
        self._node = 0
        self._network = Network(timeout, tls, proxy)
        self._day: str | None = None
        self._day_expiry = float("-inf")
        # Each subscription notes this count, and ends once `close` has raised it.
        self._closings = 0

    @property
    def token(self) -> str | None:
        return self._token

    @token.setter
    def token(self, token: str | None) -> None:
        if token and self._refusal:
            raise ValueError(self._refusal)
        self._token = token

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Closes this process's connections and ends its subscriptions. A later call connects again."""
        self._closings += 1
        self._network.close()

    def _call(
        self,
        name: str,
        method: str,
        path: str,
        query: dict[str, Any] | None = None,
        body: Any = None,
        takes_key: bool = False,
        key: str | None = None,
        takes_day: bool = False,
        day: str | None = None,
    ) -> Any:
        # The body is copied first, because the caller may change it between two attempts.
        body, retry = json.loads(exact.dumps(body)), Retry(self, day)
        is_write, is_ledger, is_resumed = method != "GET", path.startswith("/v1/wallet/"), day is not None
        if takes_day and is_write and not is_resumed:
            retry.learn_day()
        if name in BATCHES:
            batch = BatchAttempts(body["requests"], is_ledger=is_ledger, is_resumed=is_resumed)
            return retry.send_batch(path, batch)
        id = key or own_id(name, path, body)
        if takes_key and not id and name not in WITHOUT_KEY:
            id = key = str(uuid.uuid4())
        attempts = Attempts(is_write, is_ledger, name not in NOT_REPEATABLE, is_resumed=is_resumed)
        return retry.send_until_answered(attempts, method, with_query(path, query or {}), body, key, id)

    def _records(self, name: str, method: str, path: str, query: dict[str, Any], field: str) -> Iterator[Any]:
        """Yields the records of all pages, and fetches each page only when it is needed."""
        cursor = "before" if "before" in query and query.get("after") is None else "after"
        bookmark = None
        while True:
            retry = Retry(self, bookmark=bookmark)
            page = retry.send_until_answered(Attempts(False, path.startswith("/v1/wallet/"), True), method, with_query(path, query))
            bookmark = retry.bookmark
            for record in page[field]:
                yield record
            if not page.get("next"):
                return
            query = query | {cursor: page["next"]}


def own_id(name: str, path: str, body: Any) -> str | None:
    """Returns the id that the caller gave to the request, if any."""
    if name == "getOrderByClientOrderId":
        return unquote(path.rpartition("/")[2])
    return next((body[field] for field in ("clientOrderId", "transaction_id", "id") if body and body.get(field)), None)


def with_query(path: str, query: dict[str, Any]) -> str:
    given = {field: str(value).lower() if isinstance(value, bool) else value for field, value in query.items() if value is not None}
    return f"{path}?{urlencode(given)}" if given else path


class Retry:
    """The attempts of one call, at one web node after the other."""

    def __init__(self, transport: Transport, day: str | None = None, bookmark: str | None = None) -> None:
        self.transport, self.node = transport, transport._node
        self.deadline = time.monotonic() + transport.patience
        self.failures = self.retry_after = 0
        #: Ids of orders expire with the trading day. Each attempt names this day, so that a late retry is not executed again.
        self.day = day
        self.reported_day: str | None = None
        #: The log position of the previous page. With it, a web node rejects a cursor that a restore has made meaningless.
        self.bookmark = bookmark

    def learn_day(self) -> None:
        """Fixes the day of the first attempt."""
        while self.day_is_stale():
            _, problem = self.send("GET", "/v1/time", None, None)
            if self.day_is_stale() and not (problem and self.wait(problem)):
                raise Unavailable(problem["detail"] if problem else NO_DAY)
        self.day, self.bookmark = self.transport._day, None

    def day_is_stale(self) -> bool:
        return time.monotonic() >= self.transport._day_expiry

    def send_until_answered(
        self, attempts: Attempts, method: str, path: str, body: Any = None, key: str | None = None, id: str | None = None
    ) -> Any:
        while True:
            result, problem = self.send(method, path, body, key)
            if not problem:
                return result
            if attempts.is_over(problem) or not self.wait(problem):
                raise attempts.error(problem, id, self.day)

    def send_batch(self, path: str, batch: BatchAttempts) -> Any:
        while batch.waiting:
            batch.record(*self.send("POST", path, {"requests": [item.request for item in batch.waiting]}, None))
            if batch.waiting and not self.wait(batch.waiting[0].problem):
                break
        return batch.outcome(self.day)

    def send(self, method: str, path: str, body: Any, key: str | None) -> tuple[Any, Any]:
        """Makes one attempt, and returns the result and the problem, one of which is `None`."""
        transport, self.retry_after = self.transport, 0
        address = transport.addresses[self.node]
        try:
            response = transport._network.request(method, address + path, self.headers(key), None if body is None else json.dumps(body))
            seconds = response.headers.get("Retry-After", "")
            self.retry_after = int(seconds) if seconds.isdecimal() else 0
            result, problem = response.parse()
        except NotSent as error:
            return None, {"status": 503, "code": "exchangeUnreachable", "detail": f"{address}: {error}"}
        except NoResponse as error:
            return None, unknown(f"{address}: {error}")
        self.reported_day = response.headers.get("Trading-Day")
        if not problem:
            self.bookmark = response.headers.get("Lockstep-Bookmark")
        if self.reported_day:
            transport._day, transport._day_expiry = self.reported_day, time.monotonic() + DAY_CACHE_SECONDS
        return result, problem

    def headers(self, key: str | None) -> dict[str, str]:
        token = self.transport.token
        optional = {"Authorization": token and f"Bearer {token}", "Idempotency-Key": key, "First-Attempt-Day": self.day, "Lockstep-Bookmark": self.bookmark}
        return {"Content-Type": "application/json"} | {name: value for name, value in optional.items() if value}

    def wait(self, problem: Any) -> bool:
        """Prepares and waits for the next attempt, if there is time for one."""
        self.failures += 1
        if problem["code"] == DAY_ENDED:
            # `Attempts.is_over` lets only a request that was certainly not executed get here, so it can start afresh.
            self.day = self.reported_day or self.day
            if self.failures == 1:
                return True
        count, is_limited = len(self.transport.addresses), problem["code"] == "tooManyRequests"
        if not is_limited:
            self.transport._node = self.node = (self.node + 1) % count
        pause = max(backoff(self.failures), self.retry_after if is_limited or self.failures % count == 0 else 0)
        if time.monotonic() + pause >= self.deadline:
            return False
        sleep(pause)
        return True
