"""Makes each unified call once against a running exchange, as with `scripts/demo --keep`, which prints API and TOKEN."""

import os

import ccxt

from lockstep import lockstep

exchange = lockstep({"urls": {"api": os.environ["API"]}, "apiKey": os.environ["TOKEN"], "enableRateLimit": False})
symbol = "AMZN/USD"
markets = exchange.load_markets()
print("markets:", ", ".join(markets))
assert (markets[symbol]["precision"]["amount"], markets[symbol]["precision"]["price"]) == (1, 0.01)

assert abs(exchange.fetch_time() - exchange.milliseconds()) < 60_000
# Two orders far from each other and from anybody's.
low, high = 100.0, 400.0
if last := exchange.fetch_ticker(symbol)["last"]:
    low, high = round(last * 0.95, 2), round(last * 1.05, 2)
bid = exchange.create_order(symbol, "limit", "buy", 10, low)
assert (bid["status"], bid["remaining"], bid["price"]) == ("open", 10, low), bid
assert [order["id"] for order in exchange.fetch_open_orders(symbol)] == [bid["id"]]
bid = exchange.edit_order(bid["id"], symbol, "limit", "buy", 8)
assert (bid["amount"], exchange.fetch_order(bid["id"])["amount"]) == (8, 8), bid

# A sale that meets the best bid: ours, unless somebody pays more.
sale = exchange.create_order(symbol, "market", "sell", 1)
assert (sale["status"], sale["filled"]) == ("closed", 1), sale
own = exchange.fetch_my_trades(symbol)
assert own and own[-1]["fee"]["currency"] == "USD", own
print("own trades:", [(trade["side"], trade["amount"], trade["price"]) for trade in own])

book = exchange.fetch_order_book(symbol, 5)
assert book["bids"] and book["bids"][0][0] >= low, book
assert exchange.fetch_trades(symbol, limit=3)[-1]["amount"] > 0
candles = exchange.fetch_ohlcv(symbol, "15m", limit=10)
assert candles and len(candles[0]) == 6, candles
balance = exchange.fetch_balance()
assert balance["USD"]["free"] > 0 and balance["AMZN"]["total"] > 0
print("free money:", balance["USD"]["free"])
assert exchange.fetch_ledger("USD")

cancelled = exchange.cancel_order(bid["id"])
assert cancelled["status"] == "canceled", cancelled
assert {order["id"] for order in exchange.fetch_closed_orders(symbol)} >= {bid["id"], sale["id"]}
placed = exchange.create_orders([dict(symbol=symbol, type="limit", side="buy", amount=1, price=low) for _ in range(3)])
assert len({order["id"] for order in placed}) == 3, placed
exchange.cancel_all_orders(symbol)
assert exchange.fetch_open_orders() == []

# Every time in force arrives, and an unknown one is not sent.
tomorrow = exchange.milliseconds() + 86_400_000
for name, more in [("DAY", {}), ("GTC", {}), ("GTD", {"expireTime": tomorrow}), ("IOC", {}), ("FOK", {}), ("CLS", {}), ("PO", {})]:
    order = exchange.create_order(symbol, "limit", "buy", 1, low, {"timeInForce": name, **more})
    assert (order["timeInForce"], order["postOnly"]) == (name, name == "PO"), order
for error, name in [(ccxt.OrderImmediatelyFillable, "PO"), (ccxt.InvalidOrder, "OPG"), (ccxt.InvalidOrder, "SOON")]:
    try:
        order = exchange.create_order(symbol, "limit", "sell", 1, low, {"timeInForce": name})
    except error:
        continue
    raise AssertionError(order)
exchange.cancel_all_orders(symbol)

# Histories are read page by page from `since`, also where many records have the same millisecond.
since = exchange.fetch_time() + 1
exchange.sleep(5)
bids = exchange.create_orders([dict(symbol=symbol, type="limit", side="buy", amount=1, price=low) for _ in range(130)])
assert len(exchange.fetch_open_orders(symbol)) == 130
for amount in [1, 2, 9, 3, 3, 1]:
    exchange.create_order(symbol, "market", "sell", amount)
until = {"until": exchange.fetch_time()}
for fetch, of in [(exchange.fetch_my_trades, symbol), (exchange.fetch_trades, symbol), (exchange.fetch_orders, symbol),
                  (exchange.fetch_ledger, "USD")]:
    everything, found, begin = fetch(of, since, None, {"paginate": True, **until}), [], since
    while begin <= until["until"] and (page := fetch(of, begin, 5, until)):
        found += page
        begin = page[-1]["timestamp"] + 1
    assert len(everything) > 5 and [it["id"] for it in found] == [it["id"] for it in everything], fetch.__name__
assert exchange.fetch_ohlcv(symbol, "1s", since - 86_400_000, 1), "candles are found after a day without trades"
best = exchange.fetch_order_book(symbol, 1)["bids"][0][0]
sale = exchange.create_market_sell_order_with_cost(symbol, 2.5 * best)
assert (sale["status"], sale["filled"]) == ("closed", 2), sale
assert exchange.cancel_all_orders_after(60_000)["cancelTime"] > since
assert exchange.cancel_all_orders_after(0)["cancelTime"] is None
exchange.cancel_all_orders(symbol)

for error, call in [
    (ccxt.InvalidOrder, lambda: exchange.create_order(symbol, "limit", "buy", 1, low, {"price": "1.005"})),
    (ccxt.OrderNotFound, lambda: exchange.cancel_order(bid["id"])),
    (ccxt.BadSymbol, lambda: exchange.fetch_order_book("NONE/USD")),
    (ccxt.AuthenticationError, lambda: lockstep({"urls": exchange.urls, "apiKey": "x"}).fetch_balance()),
]:
    try:
        call()
    except error as refused:
        print("refused as it should be:", refused)
    else:
        raise AssertionError(error)
print("every call works")
