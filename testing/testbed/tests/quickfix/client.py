#!/usr/bin/env python3
"""A broker's engine on QuickFIX: it sends orders, reconnects by itself, and knows what was answered.

It takes commands on standard input, and answers each by a line of JSON:
  flow RATE    orders a second from here on (0 for none); every tenth has a symbol that is not traded
  answers N    waits until N orders more have been answered
  settle       waits until every order has an outcome
  day          ends the session's day: the next one begins at once, with both numbers at 1, and with an order before the Logon
  iceberg N    buys N shares, one with each fill, and waits until the order is accepted
  stall        stops reading at the next report
  attempts N   reads again, and waits until it has sent N more Logons
  fills N      reads again, and waits until it has N fills in all; the answer lists their ExecIDs
  quit
Each answer has: sent, unknown (ClOrdIDs of orders without an outcome), silence (the longest time without an answer while orders went out,
in seconds, since the last command `settle`), logons (the MsgSeqNum of each Logon of the exchange), logouts (their texts).
"""
import argparse
import datetime
import json
import os
import sys
import threading
import time

import quickfix as fix

PATIENCE = 120  # seconds that a command may take on a busy machine
KEPT = []  # what QuickFIX refers to and Python would free


def utc(**delta):
    return datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(**delta)


class Broker(fix.Application):
    def __init__(self, sid):
        super().__init__()
        self.lock = threading.Condition()
        self.sid = sid  # not the one of onCreate, which ends with its engine
        self.rate = 0
        self.sent, self.known = [], set()
        self.heard_at, self.silence = None, 0.0
        self.logons, self.logouts = [], []
        self.attempts = 0
        self.fills: set[int] = set()
        self.has_logged_on = threading.Event()
        self.reads = threading.Event()
        self.reads.set()

    def onCreate(self, sid):
        pass

    def onLogon(self, sid):
        self.has_logged_on.set()

    def onLogout(self, sid):
        pass

    def toAdmin(self, message, sid):
        with self.lock:
            self.attempts += message.getHeader().getField(35) == "A"
            self.lock.notify_all()

    def toApp(self, message, sid):
        pass

    def fromAdmin(self, message, sid):
        kind = message.getHeader().getField(35)
        if kind == "A":
            self.logons.append(int(message.getHeader().getField(34)))
        if kind == "5":
            self.logouts.append(message.getField(58) if message.isSetField(58) else "")

    def fromApp(self, message, sid):
        self.reads.wait(5 * PATIENCE)
        # An ExecutionReport names its order by 11, a BusinessMessageReject by 379.
        names = [message.getField(tag) for tag in (11, 379) if message.isSetField(tag)]
        with self.lock:
            now = time.monotonic()
            if self.heard_at is not None:
                self.silence = max(self.silence, now - self.heard_at)
            self.heard_at = now if self.rate else None
            self.known.update(names)
            if message.isSetField(150) and message.getField(150) == "F":
                self.fills.add(int(message.getField(17)))
            self.lock.notify_all()

    def order(self):
        clord = f"Q{len(self.sent) + 1}"
        symbol = "NIX" if len(self.sent) % 10 == 9 else SYMBOL
        message = fix.Message()
        message.getHeader().setField(35, "D")
        fields = {11: clord, 21: "1", 38: "1", 40: "2", 44: "1.00", 54: "1", 55: symbol, 59: "3", 60: utc().strftime("%Y%m%d-%H:%M:%S.%f")[:-3]}
        for tag, value in fields.items():
            message.setField(tag, value)
        self.sent.append(clord)
        return message

    def trade(self):
        """Sends orders for ever, also while there is no connection: QuickFIX keeps them then."""
        while True:
            with self.lock:
                while not self.rate:
                    self.lock.wait()
                pause = 1 / self.rate
                message = self.order()
            fix.Session.sendToTarget(message, self.sid)
            time.sleep(pause)

    def rest_iceberg(self, quantity: str) -> None:
        self.has_logged_on.wait(PATIENCE)
        message = self.order()
        for tag, value in {38: quantity, 55: SYMBOL, 59: "0", 111: "1"}.items():
            message.setField(tag, value)
        fix.Session.sendToTarget(message, self.sid)
        self.wait(lambda: not self.unknown())

    def wait_for_fills(self, count: int) -> None:
        """Gives up only when no new fill has arrived for a long time, so that a slow machine passes."""
        self.reads.set()
        seen, since = -1, time.monotonic()
        while seen < count and time.monotonic() < since + PATIENCE:
            if len(self.fills) > seen:
                seen, since = len(self.fills), time.monotonic()
            time.sleep(0.1)

    def unknown(self):
        return [clord for clord in self.sent if clord not in self.known]

    def set_rate(self, rate):
        with self.lock:
            self.rate = rate
            self.heard_at = None
            self.lock.notify_all()

    def wait(self, so):
        with self.lock:
            self.lock.wait_for(so, PATIENCE)

    def account(self):
        with self.lock:
            return {"sent": len(self.sent), "unknown": self.unknown()[:20], "silence": round(self.silence, 3),
                    "logons": self.logons[:], "logouts": self.logouts[:], "fills": sorted(self.fills)}


def initiator(broker, options, begins):
    """The engine, not started yet. Its daily schedule begins at this time and ends a minute before it."""
    ends = begins - datetime.timedelta(minutes=1)
    hosts = "".join(f"SocketConnectHost{n or ''}=127.0.0.1\nSocketConnectPort{n or ''}={port}\n" for n, port in enumerate(options.port))
    path = os.path.join(options.store, "client.cfg")
    with open(path, "w") as file:
        file.write(f"""[DEFAULT]
ConnectionType=initiator
ReconnectInterval=1
HeartBtInt=10
StartTime={begins:%H:%M:%S}
EndTime={ends:%H:%M:%S}
UseDataDictionary=Y
DataDictionary={options.dictionary}
FileStorePath={options.store}
[SESSION]
BeginString=FIX.4.4
SenderCompID={options.sender}
TargetCompID={options.target}
{hosts}""")
    settings = fix.SessionSettings(path)
    store = fix.FileStoreFactory(settings)
    engine = fix.SocketInitiator(broker, store, settings)
    KEPT.extend((settings, store))
    return engine


def main():
    global SYMBOL
    about = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    about.add_argument("--port", type=int, action="append", required=True, help="of a gateway; again for others")
    about.add_argument("--sender", required=True)
    about.add_argument("--target", default="LOCKSTEP")
    about.add_argument("--symbol", required=True)
    about.add_argument("--store", required=True, help="a directory for the numbers and the messages")
    about.add_argument("--dictionary", required=True)
    options = about.parse_args()
    SYMBOL = options.symbol
    broker = Broker(fix.SessionID("FIX.4.4", options.sender, options.target))
    engine = initiator(broker, options, utc(hours=-6))
    engine.start()
    threading.Thread(target=broker.trade, daemon=True).start()
    for line in sys.stdin:
        command, *value = line.split()
        if command == "flow":
            broker.set_rate(float(value[0]))
        elif command == "answers":
            enough = len(broker.known) + int(value[0])
            broker.wait(lambda enough=enough: len(broker.known) >= enough)
        elif command == "settle":
            broker.set_rate(0)
            broker.wait(lambda: not broker.unknown())
        elif command == "iceberg":
            broker.rest_iceberg(value[0])
        elif command == "stall":
            broker.reads.clear()
        elif command == "attempts":
            enough = broker.attempts + int(value[0])
            broker.reads.set()
            broker.wait(lambda enough=enough: broker.attempts >= enough)
        elif command == "fills":
            broker.wait_for_fills(int(value[0]))
        elif command == "day":
            engine.stop()
            del engine  # QuickFIX knows a session only once
            engine = initiator(broker, options, utc(seconds=-1))
            fix.Session.sendToTarget(broker.order(), broker.sid)
            engine.start()
        elif command == "quit":
            break
        print(json.dumps(broker.account()), flush=True)
        if command == "settle":
            broker.silence = 0.0
    engine.stop()


if __name__ == "__main__":
    main()
    sys.stdout.flush()
    os._exit(0)  # QuickFIX's threads may outlive main
