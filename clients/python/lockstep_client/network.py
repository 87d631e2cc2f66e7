"""The blocking I/O of `Client`. async_network.py has the same interface for `AsyncClient`."""

import os
import ssl
import weakref
from contextlib import suppress
from http.client import HTTPException
from threading import Thread
from time import sleep as sleep
from typing import Any
from urllib.parse import unquote

import urllib3
from urllib3.connection import HTTPConnection, HTTPSConnection
from websockets.sync.client import ClientConnection, connect
from websockets.uri import WebSocketURI, parse_uri

from .attempts import NoResponse, NotSent, Response

POOL_SIZE = 32
PING_SECONDS = 5
STREAM_OPTIONS: dict[str, Any] = {"close_timeout": 1, "ping_interval": PING_SECONDS, "ping_timeout": PING_SECONDS, "max_size": None}


class Connection(HTTPConnection):
    def connect(self) -> None:
        # urllib3 raises the same errors during a TLS handshake as after sending, so only this method can tell them apart.
        try:
            super().connect()
        except (OSError, ValueError, HTTPException, urllib3.exceptions.HTTPError) as error:
            raise NotSent(error) from error


class TlsConnection(Connection, HTTPSConnection):
    pass


class Pool(urllib3.HTTPConnectionPool):
    ConnectionCls: Any = Connection


class TlsPool(urllib3.HTTPSConnectionPool):
    ConnectionCls: Any = TlsConnection


class Socket:
    """A WebSocket that also closes when the program drops it, as after a `break`."""

    def __init__(self, connection: ClientConnection) -> None:
        self._connection, self._pid = connection, os.getpid()
        self.close = weakref.finalize(self, close_in_background, connection, self._pid)

    def send(self, text: str) -> None:
        self._connection.send(text)

    def receive(self, seconds: float) -> str | bytes | None:
        if self._pid != os.getpid():
            raise ConnectionError("the connection belongs to the parent process")
        try:
            return self._connection.recv(seconds)
        except TimeoutError:
            return None


def close_in_background(connection: ClientConnection, owner_pid: int) -> None:
    """Closing waits for the library's reader thread, which would hang a finalizer, a signal handler or the interpreter's exit."""
    if owner_pid == os.getpid():
        # An exiting interpreter refuses new threads, and leaves the socket to the operating system.
        with suppress(RuntimeError):
            Thread(target=connection.close, daemon=True).start()


def check_redirect(url: str, reached: WebSocketURI) -> None:
    """The library follows redirects, but only the given address is known to be safe for the token in the first message."""
    if not reached.secure and reached != parse_uri(url):
        raise ConnectionError(f"{url} redirects to {reached.host} without TLS: use the web node's own address")


class Network:
    def __init__(self, timeout: float, tls: ssl.SSLContext | None, proxy: str | None) -> None:
        self._timeout, self._tls, self._proxy = timeout, tls, proxy
        # Forked workers that shared a socket would read each other's responses, so each process id has its own pools.
        self._managers: dict[int, urllib3.PoolManager] = {}
        self._sockets: weakref.WeakSet[Socket] = weakref.WeakSet()

    def request(self, method: str, url: str, headers: dict[str, str], body: str | None) -> Response:
        manager = self._managers.get(os.getpid()) or self._managers.setdefault(os.getpid(), self._new_manager())
        try:
            response = manager.request(method, url, body=body, headers=headers, redirect=False)
        except urllib3.exceptions.HTTPError as error:
            raise NoResponse(error) from error
        return Response(response.status, response.headers, response.data)

    def open_socket(self, url: str) -> Socket:
        tls = self._tls if url.startswith("wss") else None
        connection = connect(url, ssl=tls, proxy=self._proxy, open_timeout=self._timeout, **STREAM_OPTIONS).__enter__()
        socket = Socket(connection)
        check_redirect(url, connection.protocol.uri)
        self._sockets.add(socket)
        return socket

    def close(self) -> None:
        for socket in list(self._sockets):
            socket.close()
        if manager := self._managers.pop(os.getpid(), None):
            for key in manager.pools.keys():
                manager.pools[key].close()

    def _new_manager(self) -> urllib3.PoolManager:
        options: dict[str, Any] = {"maxsize": POOL_SIZE, "retries": False, "timeout": self._timeout, "ssl_context": self._tls}
        if self._proxy and (credentials := urllib3.util.parse_url(self._proxy).auth):
            options["proxy_headers"] = urllib3.make_headers(proxy_basic_auth=unquote(credentials))
        manager = urllib3.ProxyManager(self._proxy, **options) if self._proxy else urllib3.PoolManager(**options)
        manager.pool_classes_by_scheme = {"http": Pool, "https": TlsPool}
        return manager
