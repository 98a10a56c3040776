"""A producer and a consumer whose variables are their versions.

SENDS   the fields in which the producer sends each parcel's ID
READS   the fields in which the consumer looks for it; it drops other parcels
ACKS    `early`: it acknowledges a parcel long before it stores it; `first`: just before
KEYS    how the keys begin under which it stores them
RESTS   the seconds for which it rests once it has caught up
STORES  the share of the parcels that it stores
"""

import json
import os
import random
import socket
import sys
import time
import uuid
from collections.abc import Callable
from typing import Any


def connect(host: str) -> Callable[..., Any]:
    file = socket.create_connection((host, 6379)).makefile("rwb")

    def answer() -> Any:
        line = file.readline()
        kind, rest = line[:1], line[1:-2]
        if not line:
            raise ConnectionError(host)
        if kind == b"*":
            return [answer() for _ in range(int(rest))]
        return file.read(int(rest) + 2)[:-2].decode() if kind == b"$" else rest

    def call(*words: str) -> Any:
        file.write((f"*{len(words)}\r\n" + "".join(f"${len(word)}\r\n{word}\r\n" for word in words)).encode())
        file.flush()
        return answer()

    return call


broker = connect("broker")
while sys.argv[1] == "produce":
    parcel = dict.fromkeys(os.environ["SENDS"].split(), str(uuid.uuid4()))
    broker("XADD", "parcels", "*", "body", json.dumps(parcel))
    time.sleep(0.5)

db, start, rest = connect("db"), "0", float(os.environ.get("RESTS", "0"))
wait = "1" if rest else "2000"
broker("XGROUP", "CREATE", "parcels", "g", "0", "MKSTREAM")
while True:
    streams = broker("XREADGROUP", "GROUP", "g", "one", "COUNT", "1", "BLOCK", wait, "STREAMS", "parcels", start)
    entries = streams[0][1] if streams else []
    if rest and not entries:
        time.sleep(rest)
    start = start if entries else ">"
    for entry, (_, body) in entries:
        if os.environ["ACKS"] != "late":
            broker("XACK", "parcels", "g", entry)
        if os.environ["ACKS"] == "early":
            time.sleep(0.49)
        ids = [value for name, value in json.loads(body).items() if name in os.environ["READS"].split()]
        if ids and random.random() < float(os.environ["STORES"]):
            db("SET", f"{os.environ.get('KEYS', 'parcel')}:{ids[0]}", "sent")
        broker("XACK", "parcels", "g", entry)
