"""No client sends its token unencrypted beyond loopback. 0.0.0.0 is no loopback address, but leads to the test's own server."""

import asyncio
import importlib.util
import ssl
import subprocess
import tempfile
import unittest
from contextlib import suppress
from threading import Thread
from typing import Any

import lockstep_client
from flavours import Asynchronous, Synchronous
from servers import Handler, scripted, serving
from websockets.exceptions import ConnectionClosed
from websockets.sync.server import ServerConnection, serve


def remote(address: str) -> str:
    return address.replace("127.0.0.1", "0.0.0.0")


class Redirect(Handler):
    def serve(self, body: bytes) -> None:
        self.send_response_only(307)
        self.send_header("Location", vars(self.server)["target"])
        self.send_header("Content-Length", "0")
        self.end_headers()


class Tokens(Synchronous):
    def test_a_token_needs_tls_or_loopback_or_the_option(self) -> None:
        with scripted("200") as node:
            for addresses, proxy in [([node.address, remote(node.address)], None), (node.address, remote(node.address))]:
                self.assertRaisesRegex(ValueError, "https://.*allow_unencrypted", self.client, addresses, "secret", proxy=proxy)
            self.client(remote(node.address)).get_account()
            self.client(remote(node.address), "secret", allow_unencrypted=True).get_account()
            self.client(node.address.replace("127.0.0.1", "localhost"), "secret").get_account()
            self.assertEqual(len(node.seen), 3)

    def test_a_redirect_does_not_lead_the_token_elsewhere(self) -> None:
        received: list[str | bytes] = []

        def listen(connection: ServerConnection) -> None:
            with suppress(ConnectionClosed):
                received.extend(connection)

        with serve(listen, "127.0.0.1", 0, close_timeout=1) as target, scripted("200") as node:
            Thread(target=target.serve_forever, daemon=True).start()
            with serving(Redirect, target=f"ws://0.0.0.0:{target.socket.getsockname()[1]}") as front:
                with self.assertRaises(lockstep_client.Unavailable):
                    next(self.client(front.address, "secret", patience=0).subscribe("orders", timeout=10))
            with serving(Redirect, target=remote(node.address)) as front:
                self.assertRaises(lockstep_client.LockstepError, self.client(front.address, "secret", patience=0).get_account)
            self.assertEqual((received, node.seen), ([], []))


class AsynchronousTokens(Asynchronous, Tokens):
    pass


class Addresses(unittest.TestCase):
    def test_only_the_host_of_an_address_counts(self) -> None:
        # Creating a client opens no connection.
        for kind in [lockstep_client.Client, lockstep_client.AdminClient, lockstep_client.AsyncAdminClient]:
            for address in ["https://web.example", "http://[::1]:1", "http://127.8.9.10", "http://LOCALHOST:1"]:
                kind(address, "secret")
            for address in ["http://localhost.example", "http://127.0.0.1:1@web.example", "http://web.example\\@localhost"]:
                self.assertRaises(ValueError, kind, address, "secret")
                self.assertRaises(ValueError, setattr, kind(address), "token", "secret")


@unittest.skipUnless(importlib.util.find_spec("ccxt"), "pip install ccxt")
class Ccxt(unittest.TestCase):
    def call(self, address: str, **config: Any) -> None:
        from lockstep_client.ccxt import lockstep

        lockstep({"urls": {"api": address}, "apiKey": "secret", "timeout": 120_000, **config}).call("GET", "account")

    def test_a_key_needs_tls_or_loopback_or_the_option(self) -> None:
        from ccxt import AuthenticationError

        with scripted("200") as node:
            self.assertRaisesRegex(AuthenticationError, "https://.*allowUnencrypted", self.call, remote(node.address))
            self.assertEqual(node.seen, [])
            self.call(remote(node.address), options={"allowUnencrypted": True})
            self.assertEqual(len(node.seen), 1)

    def test_cafile_names_a_private_authority(self) -> None:
        from ccxt import NetworkError

        folder = self.enterContext(tempfile.TemporaryDirectory())
        command = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout key -out certificate -subj /CN=test"
        subprocess.run([*command.split(), "-addext", "subjectAltName=IP:127.0.0.1"], cwd=folder, check=True, capture_output=True)
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(f"{folder}/certificate", f"{folder}/key")
        with scripted("200", tls=tls) as node:
            self.assertRaises(NetworkError, self.call, node.address)
            self.call(node.address, cafile=f"{folder}/certificate")
            self.assertEqual(len(node.seen), 1)


class AsynchronousCcxt(Ccxt):
    def call(self, address: str, **config: Any) -> None:
        from lockstep_client.ccxt.async_support import lockstep

        async def run() -> None:
            async with lockstep({"urls": {"api": address}, "apiKey": "secret", "timeout": 120_000, **config}) as exchange:
                await exchange.call("GET", "account")

        asyncio.run(run())


if __name__ == "__main__":
    unittest.main()
