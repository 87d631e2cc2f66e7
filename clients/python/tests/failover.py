"""Makes 1,000 transfers and 1,000 orders in five rounds. It waits for a line before each, and prints one when a process is to be killed."""

import os
from concurrent.futures import ThreadPoolExecutor
from decimal import Decimal

from lockstep_client import Client, Rejected

COUNT, ROUNDS, CENT = 1000, 5, Decimal("0.01")
client = Client(os.environ["API"].split(), os.environ["TOKEN"], patience=120)
client.open_wallet_account({"account": "me:savings"})
postings, orders, trades = client.subscribe("postings"), client.subscribe("orders"), client.subscribe("trades", symbol="XBT")
for subscription in (postings, orders, trades):
    next(subscription)


def work(number):
    if number % (COUNT // ROUNDS) == 20:
        print("kill", flush=True)
    client.transfer_balance({"transaction_id": f"t{number}", "from_account": "me", "to_account": "me:savings", "currency": "USD", "amount": CENT})
    return client.place_order({"symbol": "XBT", "side": ["buy", "sell"][number % 2], "price": 100, "quantity": CENT})["id"]


def read(subscription, name, count, keep=lambda record: True):
    with subscription:
        records = []
        while len(records) < count:
            records += filter(keep, next(subscription)[name])
        return records


with ThreadPoolExecutor(10) as pool, postings, orders:
    credits = pool.submit(read, postings, "postings", COUNT, lambda posting: posting["account"] == "me:savings")
    fills = pool.submit(read, orders, "executions", COUNT)
    placed = []
    for first in range(0, COUNT, COUNT // ROUNDS):
        input()
        placed += pool.map(work, range(first, first + COUNT // ROUNDS))
        print("done", flush=True)
    assert [posting["available"] for posting in credits.result(120)] == [CENT * number for number in range(1, COUNT + 1)]
    assert sorted(fill["orderId"] for fill in fills.result(120)) == sorted(set(placed))

# This one is read only now, when both web nodes have restarted.
assert sorted(trade["id"] for trade in read(trades, "trades", COUNT // 2)) == sorted({fill["id"] for fill in fills.result()})
assert client.get_wallet_account("me:savings", consistent=True)["balances"][0]["available"] == CENT * COUNT
assert client.list_orders()["orders"] == [] and len(client.list_executions(after=max((fill["id"] for fill in fills.result()), key=int))["executions"]) == 0
try:
    client.place_order({"symbol": "XBT", "side": "buy", "price": "1000.01", "quantity": "1"})
except Rejected as rejection:
    assert rejection.code == "offTick", rejection
else:
    raise AssertionError("an order off the tick was accepted")
