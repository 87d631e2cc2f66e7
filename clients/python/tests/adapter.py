"""Both classes for ccxt, at an instrument XBT whose base is BTC, with a tick table, for a customer in the second tier of fees."""

import asyncio
import multiprocessing
import os
import sys
import unittest
from unittest.mock import patch

import ccxt
from lockstep_client.ccxt import async_support, lockstep
from servers import proxy_to, scripted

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
BID = {"symbol": PAIR, "type": "limit", "side": "buy", "amount": 1, "price": 10}


def adapter_at(server):
    adapter = lockstep(SETTINGS | {"urls": {"api": server.address}})
    adapter.set_markets(exchange.markets)
    return adapter


class Adapter(unittest.TestCase):
    def test_an_unknown_order_of_a_batch_has_its_client_id_and_no_status(self):
        with scripted(["504 outcomeUnknown", "409 requestInProgress", "422 offTick"]) as node:
            orders = adapter_at(node).create_orders([BID] * 3)
        self.assertEqual([order["status"] for order in orders], [None, None, "rejected"])
        self.assertEqual([order["clientOrderId"] for order in orders], [item["place"]["clientOrderId"] for item in node.seen[0].items])

    def test_a_type_may_be_in_capitals_and_a_reached_stop_is_immediately_fillable(self):
        with scripted("422 stopPriceReached") as node:
            order = {**BID, "type": "LIMIT", "side": "BUY", "params": {"triggerPrice": 1}}
            self.assertRaises(ccxt.OrderImmediatelyFillable, adapter_at(node).create_order, **order)
            self.assertRaises(ccxt.InvalidOrder, adapter_at(node).create_order, **{**BID, "type": "trailing"})

    def test_a_trigger_order_is_placed_and_no_second_stop_price_is_dropped(self):
        placed = exchange.create_trigger_order(PAIR, "market", "sell", 1, None, 1)
        self.assertEqual((placed["triggerPrice"], placed["reduceOnly"]), (1, False))
        exchange.cancel_order(placed["id"])
        for more in {"stopPrice": 2}, {"stopLossPrice": 2}, {"stopLossPrice": 2, "takeProfitPrice": 9000}:
            with self.assertRaisesRegex(ccxt.InvalidOrder, "triggerPrice"):
                exchange.create_order(PAIR, "market", "sell", 1, None, {"triggerPrice": 1, **more})

    def test_both_kinds_of_protective_order_are_placed_changed_triggered_and_cancelled(self):
        def trade_at(price):
            exchange.create_order(PAIR, "limit", "buy", 1, price)
            exchange.create_order(PAIR, "market", "sell", 1)

        def protect():
            both = exchange.create_order(PAIR, "market", "sell", 1, None, {"takeProfitPrice": 2100, "stopLossPrice": 1800})
            return both, exchange.create_trailing_percent_order(PAIR, "market", "sell", 1, None, 10)

        trade_at(2000)
        for order in protect():
            self.assertEqual((order["timeInForce"], exchange.cancel_order(order["id"])["status"]), ("GTC", "canceled"))
        both, trailing = protect()
        self.assertEqual((both["takeProfitPrice"], both["stopLossPrice"], trailing["triggerPrice"]), (2100, 1800, 1800))
        both = exchange.edit_order(both["id"], PAIR, "market", "sell", None, None, {"takeProfitPrice": 2200, "stopLossPrice": 1950})
        exchange.edit_order(trailing["id"], PAIR, "market", "sell", None, None, {"trailingPercent": 5})
        trade_at(2060)
        self.assertEqual((both["price"], exchange.fetch_order(trailing["id"])["triggerPrice"]), (2200, 1957))
        exchange.create_order(PAIR, "limit", "buy", 2, 1940)
        trade_at(1950)
        for order in both, trailing:
            order = exchange.fetch_order(order["id"])
            self.assertEqual((order["status"], order["average"]), ("closed", 1940))
        both, _ = protected = protect()
        repeated = [both["id"], PAIR, both["type"], both["side"], both["amount"], both["price"]]
        for params in {"takeProfitPrice": 2100, "stopLossPrice": 1810}, {"stopLossPrice": 1820}, {"takeProfitPrice": 2150}:
            both = exchange.edit_order(*repeated, params)
            self.assertEqual(({name: both[name] for name in params}, both["info"].get("stopLossLimit")), (params, None))
        for limit in 1700, 0:
            both = exchange.edit_order(both["id"], PAIR, "limit", "sell", None, limit, {"takeProfitPrice": 2150})
            self.assertEqual(float(both["info"].get("stopLossLimit") or 0), limit)
        plain = exchange.create_stop_loss_order(PAIR, "market", "sell", 1, None, 1800)
        self.assertEqual(plain["timeInForce"], "GTC")
        for order in *protected, plain:
            exchange.cancel_order(order["id"])
        # An amount is a number of ticks only where all prices have the same tick, as AMZN's do.
        self.assertEqual(exchange.order_request("AMZN/USD", "market", "sell", 1, None, {"trailingAmount": 5})["trailingTicks"], 500)
        for params in {"takeProfitPrice": 2100}, {"trailingPercent": 0.001}, {"trailingAmount": 5}:
            self.assertRaisesRegex(ccxt.InvalidOrder, next(iter(params)), exchange.create_order, PAIR, "market", "sell", 1, None, params)

    def test_a_failed_batch_does_not_hide_the_batches_before_it(self):
        for answer, status in ("drop", None), ("429 tooManyRequests", "rejected"):
            with scripted(["504 outcomeUnknown"] * 20, answer) as node:
                self.assertEqual([order["status"] for order in adapter_at(node).create_orders([BID] * 21)], [None] * 20 + [status])

    def test_an_unknown_outcome_is_a_timeout(self):
        for answer in "proxy", "409 requestInProgress", "500 internal", "409 tradingDayEnded":
            with scripted(answer) as node:
                self.assertRaises(ccxt.RequestTimeout, adapter_at(node).create_order, **BID, params={"firstAttemptDay": "7"})
                self.assertEqual(node.seen[0].day, "7")

    def test_only_a_request_that_was_never_in_doubt_moves_to_the_next_day(self):
        for answers, days in (["drop", "409 tradingDayEnded"], ["7", "7"]), (["409 tradingDayEnded", "drop"], ["7", "8", "8", "8"]):
            with scripted(*answers) as node, self.assertRaises(ccxt.NetworkError) as raised:
                adapter_at(node).create_order(**BID, params={"maxRetriesOnFailure": 2})
            self.assertEqual(([seen.day for seen in node.seen], raised.exception.first_attempt_day), (days, days[-1]))

    def test_no_order_is_sent_without_the_trading_day(self):
        with scripted("200", day=None) as node:
            self.assertRaisesRegex(ccxt.ExchangeNotAvailable, "Trading-Day", adapter_at(node).create_order, **BID)
        self.assertEqual(node.seen, [])

    def test_each_unknown_order_of_a_batch_has_its_day(self):
        with scripted(["504 outcomeUnknown", "409 tradingDayEnded"], "drop") as node:
            orders = adapter_at(node).create_orders([BID] * 2)
        self.assertEqual([order["info"]["firstAttemptDay"] for order in orders], ["7", "8"])
        self.assertEqual(node.seen[1].items, node.seen[0].items[1:])

    def test_a_client_id_names_an_order(self):
        named = {"clientOrderId": "a/b?1"}
        id = exchange.create_order(**BID, params=named)["id"]
        self.assertEqual(exchange.fetch_order(None, PAIR, named)["id"], id)
        self.assertEqual(exchange.edit_order("", PAIR, "limit", "buy", 2, None, named)["amount"], 2)
        self.assertEqual(exchange.cancel_order("", PAIR, named)["status"], "canceled")

    def test_ledger_entries_have_their_currency_and_follow_each_other(self):
        entries = [entry for entry in exchange.fetch_ledger("USD") if entry["account"] == "me"]
        self.assertEqual({(entry["currency"], entry["direction"]) for entry in entries}, {("USD", "in"), ("USD", "out")})
        self.assertEqual([entry["before"] for entry in entries[1:]], [entry["after"] for entry in entries[:-1]])

    def test_tickers_have_the_quote_volume(self):
        exchange.create_orders([BID, BID | {"side": "sell"}])
        total = sum(trade["cost"] for trade in exchange.fetch_trades(PAIR))
        self.assertEqual((exchange.fetch_ticker(PAIR)["quoteVolume"], exchange.fetch_tickers()[PAIR]["quoteVolume"]), (total, total))
        with patch("lockstep_client.ccxt.synchronous.PAGE", 1):
            self.assertTrue(10 < exchange.fetch_ticker(PAIR)["vwap"] < 2000.5)

    def test_orders_have_their_fee(self):
        listed = {order["id"]: order for order in exchange.fetch_orders(PAIR)}
        for trade in trades:
            self.assertEqual((exchange.fetch_order(trade["order"])["fee"], listed[trade["order"]]["fee"]), (trade["fee"], trade["fee"]))

    def test_a_failed_read_of_the_fee_does_not_fail_the_order(self):
        exchange.create_order(**BID)
        with proxy_to(SETTINGS["urls"]["api"], lambda request: "replace" if request.command == "GET" and request.path != "/v1/time" else None) as proxy:
            self.assertEqual(adapter_at(proxy).create_order(PAIR, "market", "sell", 1)["status"], "closed")

    def test_a_forked_worker_has_its_own_connection(self):
        with scripted() as node:
            adapter = adapter_at(node)
            port = adapter.call("GET", "time")
            worker = multiprocessing.get_context("fork").Process(target=lambda: sys.exit(adapter.call("GET", "time") == port))
            worker.start()
            worker.join()
            self.assertEqual(worker.exitcode, 0)


unittest.main()
