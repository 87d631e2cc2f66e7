#!/usr/bin/env python3
"""Listens to a publisher of Lockstep and prints the best prices. No library is needed; docs/reference/market-data.md explains every step."""

import argparse
import select
import socket
import struct
import time


class Books:
    """The orders that show, as ITCH messages tell them."""

    def __init__(self):
        self.orders = {}  # reference: [locate, side, shares, price]
        self.names = {}   # locate: (symbol, decimals of its prices)
        self.wide = False  # prices and quantities have 64 bits, symbols 16 characters

    def unpack(self, layout, body):
        """Like struct's, with N for a price or a quantity and Y for a symbol."""
        number, symbol = ("Q", "16s") if self.wide else ("I", "8s")
        return struct.unpack_from(">" + layout.replace("N", number).replace("Y", symbol), body)

    def take(self, message):
        kind, locate = message[:1], struct.unpack_from(">H", message, 1)[0]
        body = message[11:]
        if kind == b"R":
            symbol, _, decimals = self.unpack("Y2xN9xI", body)
            self.names[locate] = (symbol.decode().strip(), decimals % 100 or (0 if self.wide else 4))
        elif kind == b"A":
            reference, side, shares, _, price = self.unpack("QcNYN", body)
            self.orders[reference] = [locate, side, shares, price]
        elif kind in (b"E", b"C", b"X"):
            reference, less = self.unpack("QN", body)
            self.orders[reference][2] -= less
            if self.orders[reference][2] == 0:
                del self.orders[reference]
        elif kind == b"D":
            del self.orders[struct.unpack(">Q", body)[0]]
        elif kind == b"U":
            original, reference, shares, price = self.unpack("QQNN", body)
            locate, side, _, _ = self.orders.pop(original)
            self.orders[reference] = [locate, side, shares, price]
        return locate

    def best(self, locate):
        symbol, decimals = self.names[locate]
        mine = [order for order in self.orders.values() if order[0] == locate]
        bids = [price for _, side, _, price in mine if side == b"B"]
        offers = [price for _, side, _, price in mine if side == b"S"]

        def show(price):
            return f"{price / 10 ** decimals:.{decimals}f}" if price else "-"

        return f"{symbol:8} {show(max(bids, default=0)):>14} {show(min(offers, default=0)):>14}"


def read(stream, length):
    data = b""
    while len(data) < length:
        more = stream.recv(length - len(data))
        if not more:
            raise SystemExit("the publisher hung up")
        data += more
    return data


def join_late(publisher, books):
    """Takes the state in, and gives the session and the number of the next message."""
    with socket.create_connection(publisher, timeout=20) as stream:
        stream.sendall(struct.pack(">Hc", 47, b"L") + b" " * 26 + b"1".rjust(20))
        session = None
        while True:
            length = struct.unpack(">H", read(stream, 2))[0]
            packet = read(stream, length)
            if packet[:1] == b"J":
                raise SystemExit("the publisher is still catching up: try again")
            if packet[:1] == b"A":
                session = packet[1:11]
                books.wide = session[4:5] == b"W"
            elif packet[:2] == b"SG":
                return session, int(packet[2:])
            elif packet[:1] == b"S":
                books.take(packet[1:])


def packets(group, publisher, session, expected, interface):
    """Messages in their order: what is missing is asked for."""
    hears = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    hears.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    hears.bind(group)
    member = socket.inet_aton(group[0]) + socket.inet_aton(interface)
    hears.setsockopt(socket.IPPROTO_IP, socket.IP_ADD_MEMBERSHIP, member)
    asks = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    announced, asked = expected, 0.0
    while True:
        for stream in select.select([hears, asks], [], [], 0.05)[0]:
            packet = stream.recv(65536)
            spoken, first, count = struct.unpack_from(">10sQH", packet)
            if spoken != session:
                raise SystemExit("another session has begun: what was heard may not hold, begin again")
            announced, at = max(announced, first + count), 20
            for number in range(first, first + count):
                length = struct.unpack_from(">H", packet, at)[0]
                if number == expected:
                    yield packet[at + 2 : at + 2 + length]
                    expected += 1
                at += 2 + length
        if announced > expected and time.monotonic() > asked + 0.02:
            asks.sendto(struct.pack(">10sQH", session, expected, min(announced - expected, 300)), publisher)
            asked = time.monotonic()


def address(text):
    host, port = text.rsplit(":", 1)
    return host, int(port)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--group", type=address, required=True, help="the publisher's feed")
    parser.add_argument("--publisher", type=address, required=True, help="its address")
    parser.add_argument("--interface", default="127.0.0.1", help="the address of the interface to listen at")
    parser.add_argument("--messages", type=int, default=0, help="stop after so many; 0: never")
    options = parser.parse_args()
    books = Books()
    session, expected = join_late(options.publisher, books)
    print(f"{'':8} {'bid':>14} {'offer':>14}")
    for locate in sorted(books.names):
        print(books.best(locate))
    told: dict[int, str] = {}
    for heard, message in enumerate(packets(options.group, options.publisher, session, expected, options.interface), 1):
        locate = books.take(message)
        if locate in books.names and told.get(locate) != (line := books.best(locate)):
            told[locate] = line
            print(line, flush=True)
        if heard == options.messages:
            return


if __name__ == "__main__":
    main()
