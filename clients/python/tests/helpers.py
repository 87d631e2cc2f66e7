"""Checks the helper of a generated Java or Go client against outcomes.json.

The arguments are a command. For each line `CALL ADDRESS PATIENCE_IN_MILLISECONDS [allow-unencrypted]` that it reads, it makes the
call with a token and prints the outcome.
"""

import json
import subprocess
import sys
from pathlib import Path
from typing import Any

from servers import Node, serving

ENDED = "409 tradingDayEnded"
# Each has the First-Attempt-Day that its attempts must carry.
MORE_CASES: list[dict[str, Any]] = [
    {"call": "order", "answers": ["drop", ENDED], "outcome": "OutcomeUnknown", "days": ["7", "7"]},
    {"call": "order", "answers": [ENDED, "drop", "200"], "outcome": "ok", "days": ["7", "8", "8"]},
    {"call": "order", "answers": ["drop", "422 insufficientFunds"], "outcome": "OutcomeUnknown", "days": ["7", "7"]},
    {"call": "batch", "answers": ["drop", ["200", ENDED]], "outcome": "200 504", "days": ["7", "7"]},
    {"call": "requote", "answers": ["drop", ["200", "201"]], "outcome": "200 201", "days": ["7", "7"]},
    {"call": "requote", "answers": [["429 exchangeBusy", "201"], ["200"]], "outcome": "429 201", "days": ["7"]},
    {"call": "pages", "answers": ["200"], "outcome": "3"},
]
# The first two pages are empty. Each later one is served only with the bookmark of the page before.
PAGES = {None: "1", "1": "2", "2": None}


class CompleteNode(Node):
    """Adds the fields without which a generated client rejects a successful response."""

    def respond(self, status: int, body: bytes, day: str | None = None, fault: str | None = None) -> None:
        if self.path.startswith("/v1/execution"):
            cursor = self.path.partition("before=")[2] or None
            assert self.headers["Lockstep-Bookmark"] == cursor
            self.bookmark = PAGES[cursor]
            body = json.dumps({"executions": [], "next": PAGES[cursor]}).encode()
        elif status == 200 and self.path == "/v1/order":
            body = json.dumps({"filledQuantity": "0", "remainingQuantity": "1"}).encode()
        super().respond(status, body, day, fault)

    def end_headers(self) -> None:
        self.send_header("Content-Type", "application/json")
        super().end_headers()


def main() -> None:
    shared = json.loads(Path(__file__).parents[2].joinpath("outcomes.json").read_text())
    with subprocess.Popen(sys.argv[1:], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as helper:
        assert helper.stdin and helper.stdout
        for case in shared + MORE_CASES:
            with serving(CompleteNode, answers=list(case["answers"]), day="7", seen=[], probes=0) as node:
                print(case["call"], node.address, int(1000 * case.get("patience", 120)), file=helper.stdin, flush=True)
                outcome = helper.stdout.readline().strip()
            assert outcome == case["outcome"], (case, outcome)
            items = [terms for request in node.seen for item in request.items for terms in item.values()]
            ids = {terms.get("clientOrderId") or terms["idempotencyKey"] for terms in items} or {request.key for request in node.seen}
            assert len(ids) == (2 if items else 1) and (case["call"] != "order" or None not in ids), (case, ids)
            assert "days" not in case or [request.day for request in node.seen] == case["days"], (case, node.seen)
        # 0.0.0.0 is no loopback address, but leads to this test's own server.
        for host, option, expected in [("0.0.0.0", "", "unencrypted"), ("0.0.0.0", "allow-unencrypted", "ok"), ("localhost", "", "ok")]:
            with serving(CompleteNode, answers=["200"], day="7", seen=[], probes=0) as node:
                print("order", node.address.replace("127.0.0.1", host), 120_000, option, file=helper.stdin, flush=True)
                assert helper.stdout.readline().strip() == expected, (host, option)
            assert (node.probes + len(node.seen) > 0) == (expected == "ok"), (host, option)
    sys.exit(helper.returncode)


main()
