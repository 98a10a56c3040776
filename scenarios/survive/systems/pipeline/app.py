"""Sends orders through a stream of Redis, and stores them. Each program ends at an error, and Docker restarts it.

BUG=pending    the consumer never reads its pending entries again
BUG=early-ack  it acknowledges an order before it stores it
BUG=counter    it also adds each delivery to a total
BUG=poison     it ends at an order that it can't read
BUG=swallow    it acknowledges an order that the store has refused
"""

import contextlib
import json
import os
import secrets
import socket
import sys
import time
import uuid
from typing import Any

BUG = os.environ["BUG"]


class Redis:
    """Enough of a client that the example needs no library."""

    def __init__(self, host: str) -> None:
        self.file = socket.create_connection((host, 6379), timeout=10).makefile("rwb")

    def call(self, *words: str | bytes) -> Any:
        parts = [word.encode() if isinstance(word, str) else word for word in words]
        self.file.write(b"*%d\r\n" % len(parts) + b"".join(b"$%d\r\n%s\r\n" % (len(part), part) for part in parts))
        self.file.flush()
        return self.answer()

    def answer(self) -> Any:
        line = self.file.readline()
        kind, rest = line[:1], line[1:-2]
        if kind in (b"", b"-"):
            raise ConnectionError(rest)
        if kind == b"*":
            return [self.answer() for _ in range(int(rest))]
        return self.file.read(int(rest) + 2)[:-2] if kind == b"$" else rest


def produce(broker: Redis) -> None:
    while True:
        order = {"id": str(uuid.uuid4()), "cents": 500, "token": "tok" + secrets.token_hex(8)}
        broker.call("XADD", "orders", "*", "order", json.dumps(order))
        time.sleep(0.5)


def store(db: Redis, body: bytes) -> None:
    try:
        order = json.loads(body)
        key, cents = f"order:{uuid.UUID(order['id'])}", str(int(order["cents"]))
    except (ValueError, LookupError, TypeError, AttributeError, OverflowError, RecursionError):
        if BUG == "poison":
            raise
        db.call("SADD", "dead-letters", body)
        return
    db.call("SET", key, cents)
    print("stored", order)
    if BUG == "counter":
        db.call("INCRBY", "revenue", cents)


def consume(broker: Redis, db: Redis) -> None:
    with contextlib.suppress(ConnectionError):
        broker.call("XGROUP", "CREATE", "orders", "billing", "0", "MKSTREAM")
    # From 0, Redis delivers what this consumer got earlier, and never acknowledged.
    start = ">" if BUG == "pending" else "0"
    while True:
        streams = broker.call("XREADGROUP", "GROUP", "billing", "one", "BLOCK", "2000", "STREAMS", "orders", start)
        entries = streams[0][1] if streams else []
        start = start if entries else ">"
        for entry, fields in entries:
            if BUG == "early-ack":
                broker.call("XACK", "orders", "billing", entry)
            try:
                store(db, fields[1])
            except ConnectionError:
                if BUG != "swallow":
                    raise
                db = Redis("db")
            broker.call("XACK", "orders", "billing", entry)


if sys.argv[1] == "producer":
    produce(Redis("broker"))
else:
    consume(Redis("broker"), Redis("db"))
