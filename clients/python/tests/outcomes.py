"""What both clients make of scripted responses. The first argument is the path of outcomes.json."""

import json
import multiprocessing
import pickle
import socket
import ssl
import subprocess
import sys
import tempfile
import time
import unittest
from pathlib import Path
from unittest.mock import patch

from flavours import Asynchronous, Synchronous
from lockstep_client import Client, LockstepError, OutcomeUnknown, Rejected, StreamGap, Unavailable
from servers import PATIENT, Restored, proxy_to, scripted, serving

CASES = json.loads(Path(sys.argv.pop(1)).read_text())
ORDER, ENDED = {"symbol": "A", "side": "buy", "price": "1", "quantity": "1"}, "409 tradingDayEnded"
CALLS = {
    "order": lambda client: client.place_order(ORDER),
    "transfer": lambda client: client.transfer_balance({"transaction_id": "t"}),
    "key": lambda client: client.create_key({"scopes": []}),
    "read": lambda client: client.get_account(),
    "batch": lambda client: client.batch_orders({"requests": [{"place": ORDER}] * 2}),
    "requote": lambda client: client.batch_orders({"requests": [{"cancelAll": {}}, {"place": ORDER}]}),
    "sweep": lambda client: client.batch_orders({"requests": [{"place": ORDER}, {"cancelAll": {}}]}),
    "cancel all keys": lambda client: client.cancel_participant_orders(),
    "own retry": lambda client: client.place_order(ORDER, first_attempt_day="3"),
    "lookup": lambda client: client.get_order_by_client_order_id("a"),
    "dated lookup": lambda client: client.get_order_by_client_order_id("a", first_attempt_day="3"),
}


def outcome(call, client):
    try:
        return " ".join(str(each["status"]) for each in CALLS[call](client).get("results", [])) or "ok"
    except LockstepError as error:
        return type(error).__name__


def private_authority():
    """Returns the TLS contexts of a server, and of a client that trusts it."""
    with tempfile.TemporaryDirectory() as folder:
        command = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout key -out certificate -subj /CN=test"
        subprocess.run([*command.split(), "-addext", "subjectAltName=IP:127.0.0.1"], cwd=folder, check=True, capture_output=True)
        server = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        server.load_cert_chain(f"{folder}/certificate", f"{folder}/key")
        return server, ssl.create_default_context(cafile=f"{folder}/certificate")


class Outcomes(Synchronous):
    def check(self, call, answers, expected, **options):
        with scripted(*answers) as node:
            client = self.client(node.address, **options)
            client.get_time()
            self.assertEqual(outcome(call, client), expected, (call, answers))
            return node.seen

    def test_each_shared_case_has_its_outcome_under_one_id(self):
        for case in CASES:
            seen = self.check(case["call"], case["answers"], case["outcome"], patience=case.get("patience", 120))
            ids = {id for request in seen for id in [item["place"]["clientOrderId"] for item in request.items] or [request.key]}
            self.assertEqual(len(ids), 2 if case["call"] == "batch" else 1, case)

    def test_the_http_library_repeats_nothing_by_itself(self):
        self.check("cancel all keys", ["drop", "200"], "OutcomeUnknown")

    def test_a_refused_connection_and_a_float_send_nothing(self):
        with socket.socket() as reserved:
            reserved.bind(("127.0.0.1", 0))
            address = f"http://127.0.0.1:{reserved.getsockname()[1]}"
            client = self.client(address, patience=0)
            self.assertEqual({outcome(call, client) for call in ("order", "transfer", "batch")}, {"Unavailable"})
            self.assertRaises(TypeError, client.place_order, ORDER | {"price": 0.1})
            self.assertEqual(outcome("transfer", self.client(address, patience=0, proxy=address)), "Unavailable")

    def test_a_failed_handshake_sends_nothing_and_names_its_cause(self):
        server, trusting = private_authority()
        with scripted("200", tls=server) as node, proxy_to(node.address, lambda _: None) as proxy:
            for route in {}, {"proxy": proxy.address}:
                with self.assertRaisesRegex(Unavailable, "CERTIFICATE_VERIFY_FAILED"):
                    CALLS["transfer"](self.client(node.address, patience=0, **route))
                self.assertEqual(outcome("transfer", self.client(node.address, tls=trusting, **route)), "ok")
            with scripted("drop") as first:
                self.assertEqual(outcome("transfer", self.client([first.address, node.address], patience=0.2)), "OutcomeUnknown")

    def test_cancel_all_is_repeated_under_its_key(self):
        first, second = self.check("requote", ["drop", ["200", "201"]], "200 201")
        self.assertEqual(first, second)
        self.assertIn("idempotencyKey", first.items[0]["cancelAll"])

    def test_no_order_is_sent_without_the_trading_day(self):
        with scripted("200", day=None) as node:
            self.assertRaisesRegex(Unavailable, "Trading-Day", self.client(node.address).place_order, ORDER)
        self.assertEqual(node.seen, [])

    def test_a_retry_never_swaps_cancel_all_with_an_order(self):
        self.check("requote", [["429 exchangeBusy", "201"], ["200"]], "429 201")
        self.check("requote", [["429 exchangeBusy", "504 outcomeUnknown"], ["200", "200"]], "429 504")
        self.check("sweep", [["429 exchangeBusy", "200"], ["201"]], "429 200")

    def test_only_a_request_that_is_not_in_doubt_moves_to_the_next_day(self):
        for call, answers, expected, days in [
            ("order", ["drop", ENDED], "OutcomeUnknown", ["7", "7"]),
            ("order", [ENDED, "drop", "200"], "ok", ["7", "8", "8"]),
            ("own retry", [ENDED], "OutcomeUnknown", ["3"]),
            ("dated lookup", [ENDED], "OutcomeUnknown", ["3"]),
            ("lookup", ["200"], "ok", [None]),
            ("transfer", ["200"], "ok", [None]),
            ("requote", [[ENDED, ENDED], ["200", "201"]], "200 201", ["7", "8"]),
            ("batch", ["drop", ["200", ENDED]], "200 504", ["7", "7"]),
            ("batch", [["504 outcomeUnknown", "503 notCurrent"], ["503 notCurrent", ENDED], [ENDED]], "504 409", ["7"] * 3),
        ]:
            self.assertEqual([request.day for request in self.check(call, answers, expected)], days)
        self.check("order", [ENDED, "200"], "ok", patience=0)
        self.check("order", [ENDED], "Unavailable", patience=0)

    def test_an_unknown_outcome_has_its_day_which_is_learned_again_after_ten_minutes(self):
        with scripted("proxy") as node:
            client = self.client(node.address, patience=0)
            with self.assertRaises(OutcomeUnknown) as raised:
                client.place_order(ORDER)
            batch = CALLS["batch"](client)
            self.assertEqual((raised.exception.first_attempt_day, batch["firstAttemptDay"], node.probes), ("7", "7", 1))
            with patch("time.monotonic", lambda real=time.monotonic: real() + 601):
                outcome("order", client)
            self.assertEqual(node.probes, 2)

    def test_close_releases_the_connections(self):
        with scripted() as node:
            client = self.client(node.address)
            client.get_time()
            with patch.object(node, "get_request", wraps=node.get_request) as accept:
                client.close()
                client.get_time()
            accept.assert_called_once()

    def test_paging_notices_a_restore(self):
        with serving(Restored) as node, self.assertRaises(Rejected) as raised:
            list(self.client(node.address).iter_executions())
        self.assertEqual(raised.exception.code, "historyLost")


class AsyncOutcomes(Asynchronous, Outcomes):
    pass


class Processes(unittest.TestCase):
    def test_errors_survive_pickling(self):
        for error in Rejected({"status": 422, "code": "offTick", "detail": "a"}), OutcomeUnknown("a", "b"), Unavailable("a"), StreamGap("a"):
            copy = pickle.loads(pickle.dumps(error))
            self.assertEqual((type(copy), str(copy), vars(copy)), (type(error), str(error), vars(error)))

    def test_a_forked_worker_has_its_own_connection(self):
        with scripted() as node:
            client = Client(node.address, **PATIENT)
            port = client.get_time()["port"]
            worker = multiprocessing.get_context("fork").Process(target=lambda: sys.exit(client.get_time()["port"] == port))
            worker.start()
            worker.join()
            self.assertEqual((worker.exitcode, client.get_time()["port"]), (0, port))


unittest.main()
