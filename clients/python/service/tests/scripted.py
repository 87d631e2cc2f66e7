"""Checks the outcomes that a healthy cluster does not produce, with a gateway that follows a script."""

import socket
import threading
import unittest

import lockstep_service as service
from lockstep_service import client, link, subscription
from lockstep_service.protocol import Kind, Message, take_message

# The scripts count messages, so a slow machine must not cause a retry.
client.PATIENCE = subscription.PATIENCE = link.CONNECT_TIMEOUT = link.LOGON_TIMEOUT = 120

OPENED, LOGGED_ON = Message(Kind.OPENED, session=7), Message(Kind.LOGGED_ON)
BUSY, EXPIRED, REPLY = Message(Kind.BUSY), Message(Kind.EXPIRED), Message(Kind.REPLY, payload=b"x" * (1 << 20))
WRONG = Message(Kind.ERROR, payload=b"wrong password")
#: A message is sent as a response, a list is sent unchanged, and None closes the connection.
Step = Message | list[Message] | None


class Gateway:
    """Takes one step for each message that it receives. It has a script for each connection."""

    def __init__(self, *scripts: list[Step]) -> None:
        self.received: list[Message] = []
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.address = f"127.0.0.1:{self._listener.getsockname()[1]}"
        threading.Thread(target=self._serve, args=scripts, daemon=True).start()

    def _serve(self, *scripts: list[Step]) -> None:
        with self._listener:
            for script in scripts:
                with self._listener.accept()[0] as connection:
                    for step in script:
                        self._take(connection, step)

    def _take(self, connection: socket.socket, step: Step) -> None:
        received = bytearray()
        while (message := take_message(received)) is None:
            received += connection.recv(1 << 16)
        self.received.append(message)
        if isinstance(step, Message):
            step = [step._replace(token=message.token, number=message.number)]
        connection.sendall(b"".join(answer.encode() for answer in step or []))


def request(*gateways: Gateway) -> bytes:
    with service.Client([gateway.address for gateway in gateways], caller="alice", password="secret", timeout=120) as caller:
        return caller.request("add 1")


class Outcomes(unittest.TestCase):
    def test_a_retry_at_another_gateway_is_the_same_message(self) -> None:
        first, second = Gateway([LOGGED_ON, OPENED, None]), Gateway([LOGGED_ON, BUSY, REPLY])
        self.assertEqual(request(Gateway([WRONG]), first, second), REPLY.payload)
        self.assertEqual(second.received[0].payload, b"alice\0secret")
        self.assertEqual(second.received[1:], first.received[2:] * 2)

    def test_beyond_loopback_a_password_is_sent_unencrypted_only_on_request(self) -> None:
        # 0.0.0.0 is no loopback address, but leads to this test's own gateway.
        gateway = Gateway([LOGGED_ON, OPENED, REPLY])
        remote = [gateway.address.replace("127.0.0.1", "0.0.0.0")]
        self.assertRaisesRegex(ValueError, "tls=.*allow_unencrypted", service.Client, remote, caller="alice", password="secret")
        with service.Client(remote, caller="alice", password="secret", timeout=120, allow_unencrypted=True) as caller:
            self.assertEqual(caller.request("add 1"), REPLY.payload)

    def test_an_expired_session_is_replaced_if_no_copy_is_in_doubt(self) -> None:
        self.assertEqual(request(Gateway([LOGGED_ON, BUSY, OPENED, BUSY, EXPIRED, OPENED, REPLY])), REPLY.payload)

    def test_an_error_says_whether_the_request_was_executed(self) -> None:
        for error, gateway in [
            (service.Refused, Gateway([WRONG])),
            (service.Panicked, Gateway([LOGGED_ON, OPENED, Message(Kind.FAILED)])),
            (service.ReplyLost, Gateway([LOGGED_ON, OPENED, Message(Kind.EXPIRED, payload=b"executed")])),
            (service.Unknown, Gateway([LOGGED_ON, OPENED, None], [LOGGED_ON, EXPIRED])),
            (service.Unknown, Gateway([LOGGED_ON, OPENED, None], [WRONG])),
        ]:
            self.assertRaises(error, request, gateway)

    def test_a_subscription_skips_what_is_for_others_and_resumes_with_its_history(self) -> None:
        gateway = Gateway(
            [[Message(Kind.FOLLOWING, token=40, number=5), Message(Kind.PUBLICATION, token=50, number=5, payload=b"five")]],
            [[Message(Kind.ERROR, number=6)]],
        )
        with service.Client([gateway.address]).follow_from(1) as publications:
            self.assertEqual(publications.next_within(120), (5, b"five"))
            self.assertRaises(service.HistoryLost, publications.next_within, 120)
        self.assertEqual(gateway.received[1], Message(Kind.FOLLOW, number=6, payload=(50).to_bytes(8, "little")))


if __name__ == "__main__":
    unittest.main()
