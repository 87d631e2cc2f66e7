#!/usr/bin/env python3
"""A small FIX client for the exchange: logs on, sends an order, prints what it hears, and resumes where it was.

    ./client.py --port 9878 --sender CLIENT1 buy 10 AMZN 223.50
    ./client.py --port 9878 --sender CLIENT1                     # only listens; what was missed meanwhile is told first
    ./client.py --host host-1 --ca ca.pem --sender CLIENT1 --password-file CLIENT1.password

Python 3.8 or later, nothing else. It is there to be read: the numbers of a session are kept in a file beside it, and that is all
that it takes to miss nothing. docs/reference/fix.md says what the messages mean.
"""

import argparse
import datetime
import ipaddress
import json
import pathlib
import socket
import ssl
import sys
import time

SOH = "\x01"
# What the exchange says with ExecType (150); FIX 4.2 tells a fill by 1 and 2.
EXEC_TYPES = {"0": "accepted", "1": "filled in part", "2": "filled", "F": "fill", "4": "cancelled", "5": "replaced",
              "8": "refused", "C": "expired", "D": "restated", "G": "trade put right", "H": "trade undone", "I": "status"}


class Numbers:
    """The next number of each side, in a file: without it a client cannot know what it has missed."""

    def __init__(self, path):
        self.path = pathlib.Path(path)
        kept = json.loads(self.path.read_text()) if self.path.exists() else {}
        self.next_out, self.next_in = kept.get("next_out", 1), kept.get("next_in", 1)

    def keep(self):
        fresh = self.path.with_suffix(".new")
        fresh.write_text(json.dumps({"next_out": self.next_out, "next_in": self.next_in}))
        fresh.replace(self.path)


class Session:
    def __init__(self, options):
        self.version, self.sender, self.target = options.version, options.sender, options.target
        self.heartbeat = options.heartbeat
        self.numbers = Numbers(options.numbers or f"{options.sender}.numbers.json")
        self.socket = socket.create_connection((options.host, options.port), timeout=10)
        if options.ca:
            self.socket = ssl.create_default_context(cafile=options.ca).wrap_socket(self.socket, server_hostname=options.host)
        self.socket.settimeout(0.2)
        self.unread = b""
        self.last_sent = time.monotonic()
        self.asked = False  # for what was missed

    def send(self, msg_type, *fields, seq=None):
        """Sends a message: header, then fields as (tag, value), then the trailer. A number of its own is used up."""
        if seq is None:
            seq, self.numbers.next_out = self.numbers.next_out, self.numbers.next_out + 1
            self.numbers.keep()
        header = [(35, msg_type), (34, seq), (49, self.sender), (52, now()), (56, self.target)]
        body = "".join(f"{tag}={value}{SOH}" for tag, value in [*header, *fields])
        text = f"8={self.version}{SOH}9={len(body.encode())}{SOH}{body}".encode()
        self.socket.sendall(text + f"10={sum(text) % 256:03}{SOH}".encode())
        self.last_sent = time.monotonic()

    def log_on(self, reset, password):
        if reset:
            self.numbers.next_out = self.numbers.next_in = 1
        more = [(141, "Y")] if reset else []
        if password:  # FIX 4.2 has no field for it, and uses RawData
            more += [(95, str(len(password.encode()))), (96, password)] if self.version == "FIX.4.2" else [(554, password)]
        self.send("A", (98, 0), (108, self.heartbeat), *more)
        answer = self.next_message(patience=10)
        if answer is None:
            sys.exit("the exchange has closed the connection: is the CompID one of its sessions, and are the version, the password and TLS right?")
        if answer[35] != "A":
            sys.exit(f"the exchange does not let us on: {answer.get(58, answer)}")
        self.handle(answer)

    def next_message(self, patience):
        """The next whole message as a dictionary by tag; None if the connection is gone, {} if nothing came in time."""
        until = time.monotonic() + patience
        while True:
            end = self.unread.find(b"\x0110=")
            if end >= 0 and len(self.unread) >= end + 8:
                message, self.unread = self.unread[: end + 8], self.unread[end + 8:]
                fields = message.decode(errors="replace").rstrip(SOH).split(SOH)
                return {int(tag): value for tag, value in (field.split("=", 1) for field in fields)}
            try:
                data = self.socket.recv(65536)
                if not data:
                    return None
                self.unread += data
            except socket.timeout:
                if time.monotonic() >= until:
                    return {}

    def handle(self, message):
        """Keeps the session in order. True if the message is one for the application, and its turn has come."""
        kind, seq = message[35], int(message[34])
        if kind == "2":  # ResendRequest: what we asked for long ago is stale, so all of it is skipped
            self.send("4", (43, "Y"), (122, now()), (123, "Y"), (36, self.numbers.next_out), seq=int(message[7]))
        if kind == "4" and message.get(123) != "Y":  # SequenceReset in reset mode: its own number is not looked at
            self.numbers.next_in = max(self.numbers.next_in, int(message[36]))
            self.numbers.keep()
            return False
        if seq > self.numbers.next_in:  # something is missing: it comes again, and this message too
            if not self.asked:
                self.send("2", (7, self.numbers.next_in), (16, 0))
                self.asked = True
            return False
        if seq < self.numbers.next_in:  # a repetition
            return False
        self.asked = False
        self.numbers.next_in = int(message[36]) if kind == "4" else seq + 1
        self.numbers.keep()
        if kind == "1":  # TestRequest
            self.send("0", (112, message[112]))
        return kind not in "012345A"

    def keep_alive(self):
        if time.monotonic() - self.last_sent >= self.heartbeat:
            self.send("0")


def now():
    return datetime.datetime.now(datetime.timezone.utc).strftime("%Y%m%d-%H:%M:%S.%f")[:-3]


def is_loopback(host: str) -> bool:
    try:
        return ipaddress.ip_address(host).is_loopback
    except ValueError:
        return host.lower() == "localhost"


def describe(message):
    """One line for a person."""
    text = f": {message[58]}" if 58 in message else ""
    if message[35] != "8":
        return f"35={message[35]} about {message.get(11, message.get(379, '?'))}{text}"
    what = EXEC_TYPES.get(message[150], message[150])
    fill = f" {message[32]} at {message[31]}" if 32 in message else ""
    return f"{message.get(11)} {what}{fill}, {message[14]} done, {message[151]} open{text}"


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--host", default="127.0.0.1")
    parser.add_argument("--port", type=int, default=9878)
    parser.add_argument("--sender", required=True, help="our CompID")
    parser.add_argument("--password-file", type=pathlib.Path, help="a file with the session's password")
    parser.add_argument("--ca", help="connect with TLS, and trust the authority in this file")
    parser.add_argument("--allow-unencrypted", action="store_true", help="send the password without TLS beyond loopback")
    parser.add_argument("--target", default="LOCKSTEP", help="the exchange's CompID")
    parser.add_argument("--version", default="FIX.4.4", choices=["FIX.4.2", "FIX.4.4"])
    parser.add_argument("--heartbeat", type=int, default=30, help="seconds")
    parser.add_argument("--numbers", help="the file that holds the session's numbers")
    parser.add_argument("--reset", action="store_true", help="begin both numbers at 1")
    parser.add_argument("--seconds", type=float, default=float("inf"), help="log out after this time")
    parser.add_argument("order", nargs="*", metavar="SIDE QTY SYMBOL PRICE", help="a day order with a limit")
    options = parser.parse_args()
    if len(options.order) not in (0, 4):
        parser.error("an order is: buy|sell QTY SYMBOL PRICE")
    if options.password_file and not (options.ca or options.allow_unencrypted or is_loopback(options.host)):
        sys.exit(f"the password would cross the network to {options.host} unencrypted: connect to the gateway's TLS port, and name "
                 "its authority with --ca. On a private link, --allow-unencrypted sends it anyway")
    password = options.password_file and options.password_file.read_text(encoding="utf-8-sig").rstrip("\r\n")

    session = Session(options)
    session.log_on(options.reset, password)
    print("logged on", flush=True)
    if options.order:
        side, qty, symbol, price = options.order
        name = f"{time.time_ns() // 1000}"
        session.send("D", (11, name), (21, 1), (55, symbol), (54, {"buy": 1, "sell": 2}[side]), (60, now()),
                     (38, qty), (40, 2), (44, price), (59, 0))
        print(f"{name} sent: {side} {qty} {symbol} at {price}", flush=True)
    until = time.monotonic() + options.seconds
    try:
        while time.monotonic() < until:
            message = session.next_message(patience=0)
            if message is None:
                sys.exit("the connection is lost: start again, and what was missed is told")
            if message and session.handle(message):
                print(describe(message), flush=True)
            if message and message[35] == "5":
                sys.exit(f"the exchange has logged us out: {message.get(58, '')}")
            session.keep_alive()
    except KeyboardInterrupt:
        pass
    session.send("5")
    while session.next_message(patience=2):
        pass
    print("logged out", flush=True)


if __name__ == "__main__":
    main()
