"""Lockstep as an exchange of ccxt. `lockstep_client.ccxt.async_support` has the asynchronous class."""

import ccxt
import ccxt.async_support

from . import async_support
from .synchronous import lockstep

__all__ = ["lockstep", "register"]


def register() -> None:
    """Adds both classes to ccxt, for programs that find an exchange by its name."""
    for module, exchange in [(ccxt, lockstep), (ccxt.async_support, async_support.lockstep)]:
        module.lockstep = exchange
        if "lockstep" not in module.exchanges:
            module.exchanges.append("lockstep")
