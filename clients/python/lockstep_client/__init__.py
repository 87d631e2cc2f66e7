"""A client for the trading, wallet and WebSocket API of a Lockstep exchange.

    client = Client(["https://web-1.example.com", "https://web-2.example.com"], token)
    client.place_order({"symbol": "AMZN", "side": "buy", "price": Decimal("200.00"), "quantity": "10"})
"""

from typing import TYPE_CHECKING

from .admin import AdminClient
from .calls import Calls as Calls
from .client import Client
from .errors import LockstepError, OutcomeUnknown, Rejected, StreamGap, Unavailable
from .messages import Channel as Channel
from .messages import Message
from .stream import Subscription

__all__ = ["AdminClient", "Client", "LockstepError", "Message", "OutcomeUnknown", "Rejected", "StreamGap", "Subscription", "Unavailable"]

if TYPE_CHECKING:
    from .async_admin import AsyncAdminClient as AsyncAdminClient
    from .async_client import AsyncClient as AsyncClient
    from .async_stream import AsyncSubscription as AsyncSubscription
else:

    def __getattr__(name: str) -> type:
        """Imports the asynchronous classes on first use, so that synchronous programs do not pay for loading aiohttp."""
        if name == "AsyncAdminClient":
            from .async_admin import AsyncAdminClient

            return AsyncAdminClient
        if name not in ("AsyncClient", "AsyncSubscription"):
            raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
        from . import async_client

        return getattr(async_client, name)
