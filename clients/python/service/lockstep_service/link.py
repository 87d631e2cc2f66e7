"""The connection to one gateway at a time, with TLS, the logon and the choice of the next gateway."""

import ipaddress
import socket
import ssl
import time
from dataclasses import dataclass, field

from .errors import Refused
from .protocol import Kind, Message, take_message

CONNECT_TIMEOUT = 0.5
#: The seconds for a TLS handshake, a logon or a write. Checking a password is slow on purpose.
LOGON_TIMEOUT = 5.0
#: The seconds between two attempts, so that a client does not spin while the cluster is down or busy.
RETRY_INTERVAL = 0.01
READ_BYTES = 64 << 10


def parse_address(address: str) -> tuple[str, int]:
    host, _, port = address.rpartition(":")
    if not host or not port.isdecimal() or int(port) > 65_535:
        raise ValueError(f"{address!r} is not the address of a gateway: write host:port")
    return host.strip("[]"), int(port)


def is_loopback(host: str) -> bool:
    """Names other than localhost are not looked up, since the answer can change before a reconnect."""
    try:
        address = ipaddress.ip_address(host)
    except ValueError:
        return host.lower() == "localhost"
    return (getattr(address, "ipv4_mapped", None) or address).is_loopback


@dataclass(frozen=True)
class Access:
    """Where the gateways are, and how to get in."""

    gateways: list[tuple[str, int]]
    tls: ssl.SSLContext | None
    #: The payload of the Logon message, or None for an anonymous client.
    logon: bytes | None = field(repr=False)


class Link:
    """A connection whose methods raise OSError or Refused if its gateway fails. The user then calls `fail_over`."""

    def __init__(self, access: Access) -> None:
        self.access = access
        #: When the gateway last sent something, by `time.monotonic`.
        self.heard_at = 0.0
        self.last_failure = "no gateway has responded"
        self._socket: socket.socket | None = None
        self._received = bytearray()
        self._gateway = 0
        self._refusal: Refused | None = None
        self._failures_since_refusal = 0

    @property
    def is_open(self) -> bool:
        return self._socket is not None

    def open(self) -> None:
        """Connects to the current gateway, and logs on."""
        host, port = self.access.gateways[self._gateway]
        self._socket = socket.create_connection((host, port), CONNECT_TIMEOUT)
        try:
            self._socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            self._socket.settimeout(LOGON_TIMEOUT)
            if self.access.tls is not None:
                self._socket = self.access.tls.wrap_socket(self._socket, server_hostname=host)
            if self.access.logon is not None:
                self._log_on(self.access.logon)
        except BaseException:
            # Even after a KeyboardInterrupt, no request may use a connection that lacks its TLS or its logon.
            self.close()
            raise
        self.heard_at = time.monotonic()

    def _log_on(self, payload: bytes) -> None:
        self.send(Message(Kind.LOGON, payload=payload))
        answer = self.receive(time.monotonic() + LOGON_TIMEOUT)
        if answer is None:
            raise TimeoutError("the logon was not answered")
        if answer.kind != Kind.LOGGED_ON:
            raise Refused(answer.reason())

    def send(self, message: Message) -> None:
        self._with_timeout(LOGON_TIMEOUT).sendall(message.encode())

    def receive(self, deadline: float) -> Message | None:
        """Returns the next message, or None at the deadline. The start of an incomplete message is kept for the next call."""
        while (message := take_message(self._received)) is None:
            try:
                # A timeout of 0 would make the socket non-blocking, which raises other errors.
                more = self._with_timeout(max(deadline - time.monotonic(), 0.001)).recv(READ_BYTES)
            except TimeoutError:
                return None
            if not more:
                raise ConnectionError("the gateway has closed the connection")
            self._received += more
            self.heard_at = time.monotonic()
        return message

    def _with_timeout(self, seconds: float) -> socket.socket:
        if self._socket is None:
            raise ConnectionError("there is no connection")
        self._socket.settimeout(seconds)
        return self._socket

    def forget_refusal(self) -> None:
        """Called when a gateway serves the client, so that another one's refusal no longer counts."""
        self._refusal, self._failures_since_refusal = None, 0

    def fail_over(self, error: OSError | Refused) -> None:
        """Moves to the next gateway. Raises Refused once one gateway has refused, and each of the others has failed too."""
        self.close()
        host, port = self.access.gateways[self._gateway]
        self.last_failure = f"{host}:{port}: {error}"
        self._gateway = (self._gateway + 1) % len(self.access.gateways)
        if self._refusal is None and is_refusal(error):
            self._refusal = Refused(self.last_failure)
        if (refusal := self._refusal) is not None:
            self._failures_since_refusal += 1
            if self._failures_since_refusal == len(self.access.gateways):
                self.forget_refusal()
                raise refusal from None
        time.sleep(RETRY_INTERVAL)

    def close(self) -> None:
        if self._socket is not None:
            self._socket.close()
        self._socket = None
        self._received.clear()


def is_refusal(error: OSError | Refused) -> bool:
    """Whether trying the same gateway again is pointless. A TLS connection that merely ends is a passing failure."""
    if isinstance(error, ssl.SSLError):
        return error.errno == ssl.SSL_ERROR_SSL and "EOF" not in str(error)
    return isinstance(error, Refused)
