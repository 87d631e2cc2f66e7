"""A client for the trading, wallet and WebSocket API of a Lockstep exchange.

    client = Client(["https://web-1.example.com", "https://web-2.example.com"], token)
    client.place_order({"symbol": "AMZN", "side": "buy", "price": Decimal("200.00"), "quantity": "10"})
"""

from typing import Literal

from .calls import Calls
from .errors import LockstepError, OutcomeUnknown, Rejected, StreamGap, Unavailable
from .stream import Channel, Message, Subscription

__all__ = ["Client", "LockstepError", "Message", "OutcomeUnknown", "Rejected", "StreamGap", "Subscription", "Unavailable"]


class Client(Calls):
    """Repeats each request under one id, at the other web nodes too. Threads can share it."""

    def subscribe(
        self,
        channel: Channel,
        *,
        symbol: str | None = None,
        resolution: str | None = None,
        scope: Literal["participant"] | None = None,
        include: Literal["all"] | None = None,
        after: int | None = None,
    ) -> Subscription:
        """A channel of the WebSocket. It begins with a snapshot, or continues `after` the `seq` of a message."""
        fields = {"subscribe": channel, "symbol": symbol, "resolution": resolution, "scope": scope, "include": include}
        return Subscription(self, {name: value for name, value in fields.items() if value is not None}, after)
