"""Loopback servers for the tests: a scripted web node, and a proxy in front of a real one."""

import http.client
import json
import select
import socket
from contextlib import closing, contextmanager, suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from threading import Thread
from types import SimpleNamespace
from urllib.parse import urlsplit

# These limits only end a test that hangs.
PATIENT = {"patience": 120, "timeout": 120}


class Server(ThreadingHTTPServer):
    request_queue_size = 128


class Handler(BaseHTTPRequestHandler):
    protocol_version, disable_nagle_algorithm = "HTTP/1.1", True

    def do_GET(self):
        self.serve(self.rfile.read(int(self.headers.get("Content-Length", 0))))

    do_POST = do_PUT = do_DELETE = do_GET

    def respond(self, status, body, day=None, fault=None):
        self.close_connection = fault in ("drop", "cut")
        if fault == "drop":
            return
        if fault == "replace":
            status, body, day = 502, b"<h1>Bad Gateway</h1>", None
        self.send_response_only(status)
        self.send_header("Content-Length", str(len(body)))
        if day:
            self.send_header("Trading-Day", day)
        if bookmark := getattr(self, "bookmark", None):
            self.send_header("Lockstep-Bookmark", bookmark)
        self.end_headers()
        self.wfile.write(body[: len(body) // 2] if fault == "cut" else body)


def result(answer):
    status, _, code = answer.partition(" ")
    return {"status": int(status)} | ({"error": {"status": int(status), "code": code, "detail": code}} if code else {})


class Node(Handler):
    def serve(self, body):
        node = self.server
        if self.path == "/v1/time":
            node.probes += 1
            return self.respond(200, json.dumps({"port": self.client_address[1]}).encode(), node.day)
        items = json.loads(body or "{}").get("requests", [])
        node.seen.append(SimpleNamespace(items=items, key=self.headers["Idempotency-Key"], day=self.headers["First-Attempt-Day"]))
        answer = node.answers.pop(0) if len(node.answers) > 1 else node.answers[0]
        if "tradingDayEnded" in str(answer):
            node.day = str(int(node.day) + 1)
        if answer in ("drop", "proxy"):
            return self.respond(503, b"<html>", fault=answer)
        whole = {"status": 200, "results": list(map(result, answer))} if isinstance(answer, list) else result(answer)
        self.respond(whole["status"], json.dumps(whole.get("error", whole)).encode(), node.day)


class Restored(Handler):
    """A web node whose exchange is restored after the first page of executions."""

    bookmark = "before-the-restore"

    def serve(self, body):
        if self.headers["Lockstep-Bookmark"] == self.bookmark:
            return self.respond(409, json.dumps(result("409 historyLost")["error"]).encode())
        self.respond(200, json.dumps({"executions": [], "next": None if "before=" in self.path else "1"}).encode())


class Proxy(Handler):
    def serve(self, body):
        path = urlsplit(self.path)._replace(scheme="", netloc="").geturl()
        with closing(http.client.HTTPConnection(*self.server.target)) as far:
            far.request(self.command, path, body, dict(self.headers))
            response = far.getresponse()
            self.respond(response.status, response.read(), response.headers["Trading-Day"], self.server.fault(self))

    def do_CONNECT(self):
        self.server.fault(self)
        self.close_connection = True
        with socket.create_connection(self.server.target) as far, suppress(OSError):
            self.wfile.write(b"HTTP/1.1 200 OK\r\n\r\n")
            peers = {far: self.connection, self.connection: far}
            while data := (source := select.select(list(peers), [], [])[0][0]).recv(65536):
                peers[source].sendall(data)


@contextmanager
def serving(handler, tls=None, **state):
    with Server(("127.0.0.1", 0), handler) as server:
        vars(server).update(state, address=f"{'https' if tls else 'http'}://127.0.0.1:{server.server_port}")
        if tls:
            server.socket = tls.wrap_socket(server.socket, server_side=True)
        Thread(target=server.serve_forever, args=[0.01], daemon=True).start()
        try:
            yield server
        finally:
            server.shutdown()


def scripted(*answers, day="7", tls=None):
    """A web node that gives these answers, written as in outcomes.json, and then repeats the last one."""
    return serving(Node, tls, answers=list(answers), day=day, seen=[], probes=0)


def proxy_to(address, fault):
    """Forwards every request to `address`. `fault(request)` may return "drop", "cut" or "replace" to spoil the response."""
    return serving(Proxy, target=(urlsplit(address).hostname, urlsplit(address).port), fault=fault)
