"""The client that programs use: the generated calls, and subscriptions."""

from typing import Literal

from .async_calls import AsyncCalls
from .async_stream import AsyncSubscription
from .messages import Channel


class AsyncClient(AsyncCalls):
    """Repeats each request under one id, at the other web nodes too. Concurrent callers and forked workers can share it."""

    async def subscribe(
        self,
        channel: Channel,
        *,
        symbol: str | None = None,
        resolution: str | None = None,
        scope: Literal["participant"] | None = None,
        include: Literal["all", "transfers"] | None = None,
        after: int | None = None,
        history: str | None = None,
        timeout: float | None = None,
    ) -> AsyncSubscription:
        """Follows a channel of the WebSocket from now on. It begins with a snapshot, or continues `after` the `seq` of a message.

        A read raises `TimeoutError` after `timeout` seconds without a message. If subscribing fails, the first read raises the error.
        """
        fields = {"subscribe": channel, "symbol": symbol, "resolution": resolution, "scope": scope, "include": include, "history": history}
        subscription = AsyncSubscription(self, {name: value for name, value in fields.items() if value is not None}, after, timeout)
        await subscription._start()
        return subscription
