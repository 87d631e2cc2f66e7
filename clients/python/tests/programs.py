"""Subscriptions, pages and proxies of both clients, at the cluster that API and TOKEN name."""

import multiprocessing
import os
import subprocess
import sys
import unittest
import uuid
from itertools import islice
from threading import Timer

from flavours import Asynchronous, Synchronous
from lockstep_client import Rejected
from servers import proxy_to

API, TOKEN = os.environ["API"].split()[0], os.environ["TOKEN"]


def pay(client):
    """Pays into a new account, and returns its name and the position of the transfer."""
    account = f"me:{uuid.uuid4().hex[:12]}"
    client.open_wallet_account({"account": account})
    return account, client.transfer_balance({"transaction_id": account, "from_account": "me", "to_account": account, "currency": "USD", "amount": "1"})["seq"]


def read_until(subscription, account):
    assert any(posting["account"] == account for message in subscription for posting in message["postings"])


class Programs(Synchronous):
    def test_a_subscription_begins_before_its_first_read(self):
        client = self.client(API, TOKEN)
        postings = client.subscribe("postings")
        account, seq = pay(client)
        self.assertLess(next(postings)["seq"], seq)
        read_until(postings, account)
        read_until(client.subscribe("postings", after=seq), pay(client)[0])
        client.close()
        self.assertEqual(list(postings), [])

    def test_a_subscription_continues_after_a_read_timeout(self):
        client = self.client(API, TOKEN)
        postings = client.subscribe("postings", timeout=0.05)
        self.assertRaises(TimeoutError, list, postings)
        getattr(postings, "inner", postings).timeout = 120
        read_until(postings, pay(client)[0])

    def test_a_rejected_subscription_fails_at_its_first_read(self):
        self.assertRaises(Rejected, next, self.client(API).subscribe("book", symbol="NONE"))

    def test_iterators_cross_pages_in_both_directions(self):
        client = self.client(API, TOKEN)
        seq = max(pay(client)[1] for _ in range(3))
        self.assertEqual(list(islice(client.iter_wallet_postings(limit=2, min_seq=seq), 5)), client.list_wallet_postings()["postings"][:5])
        self.assertEqual(list(islice(client.iter_movements(limit=2, after="0"), 5)), client.list_movements(limit=5, after="0")["movements"])
        self.assertEqual(list(client.iter_wallet_accounts(limit=2)), client.list_wallet_accounts()["accounts"])

    def test_calls_and_streams_use_the_proxy_with_its_password(self):
        seen = set()
        with proxy_to(API, lambda request: seen.add((request.command, request.headers["Proxy-Authorization"]))) as proxy:
            client = self.client(API, TOKEN, proxy=proxy.address.replace("//", "//a:b@"))
            client.get_time()
            next(client.subscribe("orders"))
        self.assertEqual(seen, {("GET", "Basic YTpi"), ("CONNECT", "Basic YTpi")})


class AsyncPrograms(Asynchronous, Programs):
    pass


class Processes(Synchronous):
    def test_a_program_exits_after_leaving_a_subscription(self):
        start = "import asyncio, sys, lockstep_client as lockstep\n"
        for program in [
            "client = lockstep.Client(*sys.argv[1:], patience=120)\nkept = client.subscribe('orders')\nnext(kept)\nfor _ in client.subscribe('orders'): break",
            "async def main():\n async for _ in await lockstep.AsyncClient(*sys.argv[1:], patience=120).subscribe('orders'): break\nasyncio.run(main())",
        ]:
            subprocess.run([sys.executable, "-c", start + program, API, TOKEN], check=True, timeout=180)

    def test_another_thread_ends_a_subscription(self):
        orders = self.client(API, TOKEN).subscribe("orders")
        Timer(0.1, orders.close).start()
        list(orders)

    def test_parent_and_child_both_read_an_inherited_subscription(self):
        with self.client(API, TOKEN) as client:
            postings = client.subscribe("postings", timeout=120)
            account, _ = pay(client)
            child = multiprocessing.get_context("fork").Process(target=read_until, args=(postings, account))
            child.start()
            child.join()
            self.assertEqual(child.exitcode, 0)
            read_until(postings, pay(client)[0])


unittest.main()
