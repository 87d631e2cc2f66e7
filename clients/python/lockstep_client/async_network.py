"""The asyncio I/O of `AsyncClient`. network.py has the same interface for `Client`."""

import asyncio
import os
import ssl
import weakref
from asyncio import sleep as sleep

import aiohttp
from websockets.asyncio.client import ClientConnection, connect

from .attempts import NoResponse, NotSent, Response
from .network import POOL_SIZE, STREAM_OPTIONS, check_redirect


class AsyncSocket:
    """A WebSocket that also closes when the program drops it, as after a `break`."""

    def __init__(self, connection: ClientConnection) -> None:
        self._connection, self._pid = connection, os.getpid()
        weakref.finalize(self, abort, connection, self._pid)

    async def send(self, text: str) -> None:
        await self._connection.send(text)

    async def receive(self, seconds: float) -> str | bytes | None:
        if not self._is_ours():
            raise ConnectionError("the connection belongs to another process or event loop")
        try:
            async with asyncio.timeout(seconds):
                return await self._connection.recv()
        except TimeoutError:
            return None

    async def close(self) -> None:
        if self._is_ours():
            await self._connection.close()

    def _is_ours(self) -> bool:
        return (self._pid, self._connection.loop) == current_owner()


def abort(connection: ClientConnection, owner_pid: int) -> None:
    if owner_pid == os.getpid() and not connection.loop.is_closed() and not connection.transport.is_closing():
        connection.loop.call_soon_threadsafe(connection.transport.abort)


def current_owner() -> tuple[int, asyncio.AbstractEventLoop]:
    """A connection works only in the process and the event loop that opened it."""
    return os.getpid(), asyncio.get_running_loop()


async def send_once(request: aiohttp.ClientRequest, send: aiohttp.ClientHandlerType) -> aiohttp.ClientResponse:
    """Translates errors before aiohttp sees them. It would silently repeat a PUT or DELETE, and so hide an attempt that is in doubt."""
    try:
        return await send(request)
    except (aiohttp.ClientConnectorError, aiohttp.ConnectionTimeoutError) as error:
        raise NotSent(error) from error
    except aiohttp.ClientHttpProxyError as error:
        # The error's own text can contain the proxy's password.
        raise NotSent(f"the proxy refused the tunnel with status {error.status}") from None
    except aiohttp.ClientError as error:
        raise NoResponse(error) from error


class AsyncNetwork:
    def __init__(self, timeout: float, tls: ssl.SSLContext | None, proxy: str | None) -> None:
        self._timeout, self._tls, self._proxy = timeout, tls, proxy
        self._sessions: dict[tuple[int, asyncio.AbstractEventLoop], aiohttp.ClientSession] = {}
        self._sockets: weakref.WeakSet[AsyncSocket] = weakref.WeakSet()

    async def request(self, method: str, url: str, headers: dict[str, str], body: str | None) -> Response:
        if current_owner() not in self._sessions:
            self._sessions[current_owner()] = self._new_session()
            await self._evict_closed_loops()
        try:
            async with self._sessions[current_owner()].request(method, url, data=body, headers=headers, allow_redirects=False) as response:
                return Response(response.status, response.headers, await response.read())
        except (aiohttp.ClientError, OSError) as error:
            raise NoResponse(error) from error

    async def open_socket(self, url: str) -> AsyncSocket:
        tls = (self._tls or True) if url.startswith("wss") else None
        connection = await connect(url, ssl=tls, proxy=self._proxy, open_timeout=self._timeout, **STREAM_OPTIONS)
        socket = AsyncSocket(connection)
        check_redirect(url, connection.protocol.uri)
        self._sockets.add(socket)
        return socket

    async def close(self) -> None:
        await asyncio.gather(*(socket.close() for socket in self._sockets))
        if session := self._sessions.pop(current_owner(), None):
            await session.close()

    async def _evict_closed_loops(self) -> None:
        """A program that calls `asyncio.run` for each job would otherwise leak one session for each."""
        for pid, loop in list(self._sessions):
            if loop.is_closed() and (session := self._sessions.pop((pid, loop), None)):
                await session.close()

    def _new_session(self) -> aiohttp.ClientSession:
        return aiohttp.ClientSession(
            connector=aiohttp.TCPConnector(ssl=self._tls or True, limit=0, limit_per_host=POOL_SIZE),
            timeout=aiohttp.ClientTimeout(connect=self._timeout, sock_read=self._timeout),
            cookie_jar=aiohttp.DummyCookieJar(),
            middlewares=[send_once],
            proxy=self._proxy,
        )
