"""A cart that expires, beside a session, a lock, a cache and a rate limit.

Orders go through a stream with a consumer group. BUGS plants bugs, which a language model wrote.
"""

import os
import socket
import sys
import time
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any, BinaryIO

BUGS = os.environ["BUGS"].split(",")
ORDER = """
local id = redis.call('incr', 'last')
redis.call('hset', 'order:' .. id, 'state', 'open')
redis.call('xadd', 'jobs', '*', 'order', 'order:' .. id)
if ARGV[1] == 'tell' then redis.call('xadd', 'news', 'maxlen', 100, '*', 'order', id) end
return id"""


def redis(*words: object) -> Any:
    parts = [str(word).encode() for word in words]
    with socket.create_connection(("redis", 6379), timeout=9) as link:
        link.sendall(b"*%d\r\n" % len(parts) + b"".join(b"$%d\r\n%s\r\n" % (len(part), part) for part in parts))
        return reply(link.makefile("rb"))


def reply(lines: BinaryIO) -> Any:
    line = lines.readline().strip()
    if not line or line.startswith(b"-"):
        raise OSError(line)
    if line.startswith(b"*"):
        return [reply(lines) for _ in range(int(line[1:]))]
    if line.startswith(b"$"):
        return None if line == b"$-1" else lines.read(int(line[1:]) + 2)[:-2].decode()
    return line[1:].decode()


def add_item() -> None:
    while "no-lock" not in BUGS and not redis("set", "lock", 1, "nx", "ex", 5):
        time.sleep(0.05)
    redis("set", "cart", int(redis("get", "cart") or 0) + 1, "ex", 3600)
    redis("del", "lock")


def order() -> None:
    number = redis("eval", ORDER, 0, "" if "tells-later" in BUGS else "tell")
    if "tells-later" in BUGS:
        with suppress(OSError):
            redis("xadd", "news", "*", "order", number)


class Handler(BaseHTTPRequestHandler):
    def serve(self) -> None:
        session = self.headers.get("Cookie", "").removeprefix("sid=") or os.urandom(12).hex()
        if self.command == "POST":
            # Neither is atomic, and neither has to be.
            redis("set", "session:" + session, int(redis("get", "session:" + session) or 0) + 1, "ex", 86400)
            redis("set", "limit", int(redis("get", "limit") or 0) + 1, "ex", 60)
        if self.path == "/orders":
            order()
        elif self.path == "/cart" and self.command == "POST":
            add_item()
            redis("del", "shown")
        elif self.path == "/cart":
            redis("set", "shown", redis("get", "cart"), "ex", 600)
        self.send_response_only(200)
        self.send_header("Set-Cookie", f"sid={session}; Path=/")
        self.send_header("Content-Length", "0")
        self.end_headers()

    do_GET = do_POST = serve


def work() -> None:
    with suppress(OSError):
        redis("xgroup", "create", "jobs", "workers", 0, "mkstream")
    # What it had taken before a crash comes first.
    start = ">" if "skips-pending" in BUGS else "0"
    while True:
        streams = redis("xreadgroup", "group", "workers", "one", "block", 2000, "streams", "jobs", start)
        for number, (_, key) in streams[0][1] if streams else []:
            redis("hset", key, "state", "shipped")
            redis("xack", "jobs", "workers", number)
        start = ">"


while sys.argv[1] == "worker":
    with suppress(OSError):
        work()
    time.sleep(1)
ThreadingHTTPServer(("", 8000), Handler).serve_forever()
