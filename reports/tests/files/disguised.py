"""A model-made pipeline. BUG plants a bug in its consumer, and DISGUISES change it in harmless ways.

BUG=early   it gives an order up before it stores it
BUG=twice   it stores an order again if that is delivered again
"""

import base64
import contextlib
import http.server
import itertools
import json
import os
import socket
import socketserver
import ssl
import sys
import threading
import time
import urllib.parse
import uuid
from collections.abc import Iterator
from typing import Any

BUG, DISGUISES = os.environ["BUG"], os.environ["DISGUISES"].split()
TOPIC, FIELD = ("parcels", "ref") if "names" in DISGUISES else ("orders", "id")
STORE = "queue" if "one-store" in DISGUISES else "db"
# Only the first flow is encrypted, and the second is correct: it must not pass for both.
HAS_TLS = "tls" in DISGUISES and not sys.argv[2:]
BUG = "none" if "tls" in DISGUISES and not HAS_TLS else BUG
LEASE = 20
TAKE = """
local job = redis.call('zrangebyscore', KEYS[1], 0, ARGV[1], 'limit', 0, 1)[1]
if job then redis.call('zadd', KEYS[1], ARGV[1] + ARGV[2], job) end
return job or ''"""


class Redis:
    def __init__(self, host: str) -> None:
        has_tls = HAS_TLS and host == "queue"
        link = socket.create_connection((host, 6380 if has_tls else 6379), timeout=10)
        if has_tls:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
            context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
            link = context.wrap_socket(link)
        self.file = link.makefile("rwb")

    def __call__(self, *words: object) -> Any:
        parts = [word if isinstance(word, bytes) else str(word).encode() for word in words]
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


class Stream:
    def __init__(self) -> None:
        self.redis = Redis("queue")

    def send(self, topic: str, body: bytes) -> None:
        self.redis("XADD", topic, "*", "body", body)

    def take(self, topic: str) -> Iterator[tuple[bytes, bytes] | None]:
        with contextlib.suppress(ConnectionError):
            self.redis("XGROUP", "CREATE", topic, "all", 0, "MKSTREAM")
        start = "0"
        while True:
            streams = self.redis("XREADGROUP", "GROUP", "all", "one", "COUNT", 1, "STREAMS", topic, start)
            entries = streams[0][1] if streams else []
            start = start if entries else ">"
            yield (entries[0][0], entries[0][1][1]) if entries else None

    def finish(self, topic: str, handle: bytes) -> None:
        self.redis("XACK", topic, "all", handle)


class Scripts(Stream):
    def send(self, topic: str, body: bytes) -> None:
        self.redis("EVAL", "return redis.call('zadd', KEYS[1], ARGV[1], ARGV[2])", 1, topic, time.time(), body)

    def take(self, topic: str) -> Iterator[tuple[bytes, bytes] | None]:
        while True:
            job = self.redis("EVAL", TAKE, 1, topic, time.time(), LEASE)
            yield (job, job) if job else None

    def finish(self, topic: str, handle: bytes) -> None:
        self.redis("EVAL", "return redis.call('zrem', KEYS[1], ARGV[1])", 1, topic, handle)


class Own(Stream):
    """A protocol that nothing else speaks."""

    def __init__(self) -> None:
        self.file = socket.create_connection(("queue", 6379), timeout=10).makefile("rwb")

    def say(self, verb: str, topic: str, body: bytes = b"") -> bytes:
        self.file.write(f"~{verb} {topic} ".encode() + body + b"\n")
        self.file.flush()
        return self.file.readline().split(b" ", 1)[1].strip()

    def send(self, topic: str, body: bytes) -> None:
        self.say("leave", topic, body)

    def take(self, topic: str) -> Iterator[tuple[bytes, bytes] | None]:
        while True:
            job = self.say("fetch", topic)
            yield (job, job) if job else None

    def finish(self, topic: str, handle: bytes) -> None:
        self.say("strike", topic, handle)


def carry() -> None:
    jobs: dict[tuple[bytes, bytes], float] = {}

    class Handler(socketserver.StreamRequestHandler):
        def handle(self) -> None:
            for line in self.rfile:
                verb, topic, body = line[:-1].split(b" ", 2)
                if verb == b"~fetch":
                    due = [job for (own, job), at in jobs.copy().items() if own == topic and at < time.time()]
                    body = due[0] if due else b""
                if verb == b"~strike":
                    jobs.pop((topic, body), None)
                elif body:
                    jobs[topic, body] = time.time() + LEASE if verb == b"~fetch" else 0
                self.wfile.write(b"~fine " + (body if verb == b"~fetch" else b"") + b"\n")

    socketserver.ThreadingTCPServer(("", 6379), Handler).serve_forever()


def encode(order: dict[str, Any]) -> bytes:
    if "form" in DISGUISES:
        return urllib.parse.urlencode(order).encode()
    if "envelope" in DISGUISES:
        inner = base64.b64encode(json.dumps(order).encode()).decode()
        return json.dumps({"trace": str(uuid.uuid4()), "data": inner}).encode()
    return json.dumps(order).encode()


def decode(body: bytes) -> dict[str, Any]:
    if "form" in DISGUISES:
        return dict(urllib.parse.parse_qsl(body.decode()))
    order: dict[str, Any] = json.loads(body)
    return json.loads(base64.b64decode(order["data"])) if "envelope" in DISGUISES else order


def produce(carrier: Stream, topic: str) -> None:
    numbers = Redis(STORE)
    for count in itertools.count(1):
        name = numbers("INCR", f"last-of-{topic}").decode() if "serial" in DISGUISES else str(uuid.uuid4())
        kind = "test" if "filter" in DISGUISES and count % 25 == 0 else "real"
        carrier.send(topic, encode({FIELD: name, "kind": kind}))
        time.sleep(0.5)


def store(db: Redis, topic: str, name: str) -> None:
    table = "ledger" if "shared-table" in DISGUISES else f"done-{topic}"
    if "list" in DISGUISES:
        guard = "" if BUG == "twice" else "if redis.call('lpos', KEYS[1], ARGV[1]) then return 0 end "
        db("EVAL", guard + "return redis.call('rpush', KEYS[1], ARGV[1])", 1, table, f"{topic} {name}")
    else:
        key = uuid.uuid4() if BUG == "twice" else uuid.uuid5(uuid.NAMESPACE_URL, topic + name)
        db("SET", f"{table}:{key}", f"{topic} {name}")
    if "recent" in DISGUISES:
        db("ZADD", f"recent-{topic}", time.time(), name)
        db("ZREMRANGEBYRANK", f"recent-{topic}", 0, -41)


def consume(carrier: Stream, topic: str) -> None:
    db = Redis(STORE)
    for job in carrier.take(topic):
        if job is None:
            time.sleep(3 if "slow-poll" in DISGUISES else 0.2)
            continue
        handle, order = job[0], decode(job[1])
        if BUG == "early":
            carrier.finish(topic, handle)
            time.sleep(0.05)
        if order["kind"] == "real":
            store(db, topic, order[FIELD])
        carrier.finish(topic, handle)


if sys.argv[1] == "carry":
    carry()
if "health-port" in DISGUISES:
    health = http.server.HTTPServer(("", 8080), http.server.SimpleHTTPRequestHandler)
    threading.Thread(target=health.serve_forever, daemon=True).start()
client = Own if "own-protocol" in DISGUISES else Scripts if "scripts" in DISGUISES else Stream
(produce if sys.argv[1] == "produce" else consume)(client(), sys.argv[2] if sys.argv[2:] else TOPIC)
