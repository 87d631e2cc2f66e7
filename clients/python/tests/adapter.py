"""Both classes for ccxt, at an instrument XBT whose base is BTC, with a tick table, for a customer in the second tier of fees."""

import asyncio
import os

from lockstep_client.ccxt import async_support, lockstep

SETTINGS, PAIR = {"urls": {"api": os.environ["API"].split()[0]}, "apiKey": os.environ["TOKEN"], "timeout": 120_000}, "BTC/USD"


async def trade():
    async with async_support.lockstep(SETTINGS) as exchange:
        offer = await exchange.create_order(PAIR, "limit", "sell", 2, 2000.37)
        assert offer["price"] == 2000.5, offer
        assert (await exchange.create_order(PAIR, "market", "buy", 1))["status"] == "closed"
        assert [order["id"] for order in await exchange.fetch_open_orders(PAIR)] == [offer["id"]]
        await exchange.cancel_order(offer["id"])
        return await exchange.fetch_my_trades(PAIR, since=1_700_000_000_000)


exchange, trades = lockstep(SETTINGS), asyncio.run(trade())
assert len(trades) == 2 and exchange.fetch_my_trades(PAIR) == trades, trades
assert exchange.market("BTC-USD")["base"] != exchange.market("XBT")["base"] == "BTC"
assert exchange.price_to_precision(PAIR, 200.374) == "200.37"
fees = exchange.fetch_trading_fee(PAIR)
assert all(abs(trade["fee"]["cost"] - trade["cost"] * fees[trade["takerOrMaker"]]) < 0.001 for trade in trades), (fees, trades)
assert lockstep({"urls": SETTINGS["urls"]}).fetch_trading_fee(PAIR)["taker"] > fees["taker"]
assert exchange.fetch_balance()["BTC"]["free"] == 1_000_000
