"""A contract from its listing to the payment, with both clients, and ccxt on an exchange that has contracts."""

import asyncio
import importlib.util
import os
import unittest
from decimal import Decimal

import lockstep_client
from flavours import Asynchronous, Blocking, Synchronous
from lockstep_client import Rejected
from servers import PATIENT

API, ADMIN = os.environ["API"].split()[0], os.environ["ADMIN"]
TERMS = {"description": "Will it rain?", "currency": "USD", "cap": "1", "tick": "0.01", "waitSeconds": 0, "expiryTime": "2100-01-01T00:00:00Z"}


class Life:
    def test_a_contract_is_listed_traded_reduced_and_settled(self) -> None:
        admin, symbol = self.admin(), type(self).__name__.upper()
        named = {"symbol": symbol, "reason": "test"}
        me, other = (self.client(API, os.environ[name]) for name in ("TOKEN", "OTHER_TOKEN"))

        def trade(side: str, price: str, quantity: int, **attributes: bool) -> dict:
            other.place_order({"symbol": symbol, "side": "sell" if side == "buy" else "buy", "price": price, "quantity": quantity})
            return me.place_order({"symbol": symbol, "side": side, "orderType": "market", "quantity": quantity, **attributes})

        self.assertEqual(admin.list_contract(TERMS | named)["status"], "done")
        [listing] = me.iter_instruments(kind="contract", search=symbol, limit=1)
        self.assertEqual((listing["contract"]["cap"], listing["contract"]["state"]), (1, "trading"))
        updates = me.subscribe("positions", timeout=120)
        self.assertEqual(next(updates)["positions"], [])

        trade("buy", "0.60", 10)
        self.assertEqual(next(updates)["positions"][0]["quantity"], 10)
        self.assertIs(trade("sell", "0.75", 4, reduceOnly=True)["reduceOnly"], True)
        [position] = me.iter_positions(symbol=symbol)
        self.assertEqual([position[name] for name in ("quantity", "entryPrice", "realized", "unrealized")], [6, *map(Decimal, ["0.6", "0.6", "0.9"])])
        self.assertEqual(next(updates)["positions"], [position])
        with self.assertRaisesRegex(Rejected, "reduce-only"):
            me.place_order({"symbol": symbol, "side": "sell", "price": "0.5", "quantity": 7, "reduceOnly": True})

        self.assertRaises(Rejected, admin.settle_contract, named | {"price": "1"})
        # The client repeats a request whose response was lost, which must not pay twice.
        for _ in range(2):
            admin.end_contract(named)
            admin.settle_contract(named | {"price": "1"})
        [settled] = next(updates)["positions"]
        self.assertEqual((settled["quantity"], settled["settlement"]["paid"]), (0, 6))
        self.assertEqual(me.list_positions(symbol=symbol)["positions"], [])
        updates.close()


class Blocks(Life, Synchronous):
    def admin(self) -> lockstep_client.AdminClient:
        return self.enterContext(lockstep_client.AdminClient(ADMIN, "test", **PATIENT))


class Awaits(Life, Asynchronous):
    def admin(self) -> Blocking:
        admin = Blocking(lockstep_client.AsyncAdminClient(ADMIN, "test", **PATIENT), self.enterContext(asyncio.Runner()).get_loop())
        self.addCleanup(admin.close)
        return admin


@unittest.skipUnless(importlib.util.find_spec("ccxt"), "ccxt is not installed")
class Ccxt(unittest.TestCase):
    def test_contracts_are_markets_only_on_request(self) -> None:
        from lockstep_client.ccxt import lockstep

        admin, named = lockstep_client.AdminClient(ADMIN, "test", **PATIENT), {"symbol": "HAIL", "reason": "test"}
        admin.list_contract(TERMS | named)
        for token, side, quantity in ("TOKEN", "buy", 2), ("OTHER_TOKEN", "sell", 1):
            lockstep_client.Client(API, os.environ[token], **PATIENT).place_order({"symbol": "HAIL", "side": side, "price": "0.5", "quantity": quantity})
        exchange = lockstep({"urls": {"api": API}, "apiKey": os.environ["TOKEN"], "timeout": 120_000})
        self.assertEqual(exchange.load_markets().keys(), exchange.fetch_tickers().keys())
        self.assertEqual({"XBT", "HAIL"} & set(exchange.ids), {"XBT"})
        self.assertEqual([(order["symbol"], order["remaining"]) for order in exchange.fetch_open_orders()], [("HAIL", 1)])
        self.assertEqual(exchange.fetch_my_trades()[-1]["symbol"], "HAIL")
        self.assertEqual(exchange.fetch_balance()["used"], {"USD": 0.5, "BTC": 0})

        trader = lockstep({"urls": {"api": API}, "apiKey": os.environ["OTHER_TOKEN"], "timeout": 120_000, "options": {"contracts": True}})
        market = trader.load_markets()["HAIL/USD:USD"]
        self.assertEqual((market["type"], market["settle"], market["limits"]["price"]["max"]), ("future", "USD", 1))
        self.assertIn("HAIL/USD:USD", trader.fetch_tickers())
        [position] = trader.fetch_positions(["HAIL/USD:USD"])
        self.assertEqual([position[name] for name in ("side", "contracts", "entryPrice", "collateral")], ["short", 1, 0.5, 0.5])
        self.assertIs(trader.create_order("HAIL/USD:USD", "limit", "buy", 1, 0.1, {"reduceOnly": True})["reduceOnly"], True)
        admin.end_contract(named)
        admin.settle_contract(named | {"price": "1"})
        self.assertEqual([exchange.fetch_ledger("USD")[-1][name] for name in ("type", "amount")], ["settlement", 1])


unittest.main()
