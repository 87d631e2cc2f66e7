"""What the client makes of each sequence of answers in outcomes.json, whose last one repeats. Its path is the argument."""

import json
import sys
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from threading import Thread

from lockstep_client import Client, LockstepError, Unavailable

ORDER = {"symbol": "A", "side": "buy", "price": "1", "quantity": "1"}
CALLS = {
    "order": lambda client: client.place_order(ORDER),
    "transfer": lambda client: client.transfer_balance({"transaction_id": "t"}),
    "key": lambda client: client.create_key({"scopes": []}),
    "read": lambda client: client.get_time(),
    "batch": lambda client: client.batch_orders({"requests": [{"place": ORDER}] * 2}),
}


def result(answer):
    status, _, code = answer.partition(" ")
    return {"status": int(status)} | ({"error": {"status": int(status), "code": code, "detail": code}} if code else {})


class Node(BaseHTTPRequestHandler):
    def do_POST(self):
        body = json.loads(self.rfile.read(int(self.headers.get("Content-Length", 0))) or "{}")
        ids.update([each["place"]["clientOrderId"] for each in body.get("requests", [])] or [self.headers["Idempotency-Key"]])
        answer = answers.pop(0) if len(answers) > 1 else answers[0]
        if answer != "drop":
            whole = {"status": 200, "results": list(map(result, answer))} if isinstance(answer, list) else result(answer.replace("proxy", "503"))
            self.send_response_only(whole["status"])
            self.end_headers()
            self.wfile.write(b"<html>" if answer == "proxy" else json.dumps(whole.get("error", whole)).encode())

    do_GET = do_POST


server = HTTPServer(("127.0.0.1", 0), Node)
Thread(target=server.serve_forever, daemon=True).start()
address = f"http://127.0.0.1:{server.server_port}"
for case in json.loads(Path(sys.argv[1]).read_text()):
    answers, ids = list(case["answers"]), set()
    try:
        returned = CALLS[case["call"]](Client(address, patience=case.get("patience", 120), timeout=120))
        outcome = " ".join(str(each["status"]) for each in returned.get("results", [])) or "ok"
    except LockstepError as error:
        outcome = type(error).__name__
    assert (outcome, len(ids)) == (case["outcome"], 2 if case["call"] == "batch" else 1), (case, outcome, ids)

server.shutdown()
server.server_close()
for order, expected in [(ORDER, Unavailable), (ORDER | {"price": 0.1}, TypeError)]:
    try:
        Client(address, patience=0).place_order(order)
    except expected:
        continue
    raise AssertionError(order)
