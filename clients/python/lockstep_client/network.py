"""The blocking I/O of `Client`. async_network.py has the same interface for `AsyncClient`."""

import http.client
import os
import ssl
import weakref
from contextlib import suppress
from threading import Thread
from time import sleep as sleep
from typing import Any
from urllib.parse import unquote

import urllib3
from urllib3.connection import HTTPConnection, HTTPSConnection, ProxyConfig
from urllib3.util import parse_url, wait_for_read
from websockets.sync.client import ClientConnection, connect
from websockets.uri import WebSocketURI, parse_uri

from .attempts import NoResponse, NotSent, Response

POOL_SIZE = 32
PING_SECONDS = 5
FAILURES = (OSError, http.client.HTTPException, urllib3.exceptions.HTTPError)
STREAM_OPTIONS: dict[str, Any] = {"close_timeout": 1, "ping_interval": PING_SECONDS, "ping_timeout": PING_SECONDS, "max_size": None}

#: The connections that no request is using, by the address's scheme and host.
Idle = dict[str, list[http.client.HTTPConnection]]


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


def close_all(idle: Idle) -> None:
    while idle:
        for connection in idle.popitem()[1]:
            connection.close()


class Network:
    """urllib3 connects, for its TLS and proxies. The standard library sends the requests, which takes half the CPU time."""

    def __init__(self, timeout: float, tls: ssl.SSLContext | None, proxy: str | None) -> None:
        self._timeout, self._tls, self._proxy = timeout, tls, proxy
        credentials = proxy and parse_url(proxy).auth
        self._proxy_headers = urllib3.make_headers(proxy_basic_auth=unquote(credentials)) if credentials else {}
        self._idle: Idle = {}
        self._pid = os.getpid()
        self._sockets: weakref.WeakSet[Socket] = weakref.WeakSet()
        weakref.finalize(self, close_all, self._idle)

    def request(self, method: str, url: str, headers: dict[str, str], body: str | None) -> Response:
        scheme, _, host, path = url.split("/", 3)
        origin, target, headers = f"{scheme}//{host}", f"/{path}", headers | {"Host": host.rpartition("@")[2]}
        if self._proxy and scheme == "http:":
            target, headers = url, headers | self._proxy_headers
        connection = self._take_idle(origin) or self._connect(origin)
        try:
            # A server may answer and close before it has read a body that is too long.
            with suppress(BrokenPipeError, ConnectionResetError):
                connection.request(method, target, body, headers)
            response = connection.getresponse()
            content = response.read()
        except BaseException as error:
            connection.close()
            if isinstance(error, FAILURES):
                raise NoResponse(error) from error
            raise
        idle = self._idle.setdefault(origin, [])
        if response.will_close or len(idle) >= POOL_SIZE:
            connection.close()
        else:
            idle.append(connection)
        return Response(response.status, response.headers, content)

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
        close_all(self._idle)

    def _take_idle(self, origin: str) -> http.client.HTTPConnection | None:
        if self._pid != os.getpid():
            # Forked workers that shared a socket would read each other's responses.
            close_all(self._idle)
            self._pid = os.getpid()
        with suppress(KeyError, IndexError):
            # An idle connection becomes readable when the server closes it.
            while wait_for_read((connection := self._idle[origin].pop()).sock, 0):
                connection.close()
            return connection
        return None

    def _connect(self, origin: str) -> http.client.HTTPConnection:
        try:
            server, proxy = parse_url(origin), parse_url(self._proxy) if self._proxy else None
            options: dict[str, Any] = {"timeout": self._timeout, "proxy": proxy, "proxy_config": ProxyConfig(None, False, None, None)}
            first = proxy or server
            if "https" in (server.scheme, first.scheme):
                opener: HTTPConnection = HTTPSConnection(*host_and_port(first), ssl_context=self._tls, **options)
            else:
                opener = HTTPConnection(*host_and_port(first), **options)
            if proxy and server.scheme == "https":
                opener.set_tunnel(*host_and_port(server), self._proxy_headers, proxy.scheme or "http")
            opener.connect()
        except (ValueError, *FAILURES) as error:
            raise NotSent(error) from error
        connection = http.client.HTTPConnection(*host_and_port(server))
        # It must never connect by itself, which it would do without TLS.
        connection.sock, connection.auto_open = opener.sock, 0
        return connection


def host_and_port(url: urllib3.util.Url) -> tuple[str, int]:
    return (url.host or "").strip("[]"), url.port or (443 if url.scheme == "https" else 80)
