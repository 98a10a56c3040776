"""`POST /orders` queues an order, and a worker writes its invoice. `TAKE` says how the worker takes its jobs.

The bugs are model-made. `pop`: a crash loses the job. `poll`: the same, with a look every 10 s.
`expiring`: the same, and the invoice is kept for a day. `lease` loses none: a job is put back after five minutes.
"""

import json
import os
import socket
import sys
import time
import uuid
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any, BinaryIO

TAKE = os.environ.get("TAKE", "pop")
LEASE = 300


def reply(file: BinaryIO) -> Any:
    line = file.readline().decode().rstrip()
    if not line or line[0] == "-":
        raise OSError(line)
    if line[0] not in "*$" or line[1:] == "-1":
        return None
    size = int(line[1:])
    return [reply(file) for _ in range(size)] if line[0] == "*" else file.read(size + 2)[:-2].decode()


def redis(*words: object) -> Any:
    parts = [str(word).encode() for word in words]
    with socket.create_connection(("queue", 6379), timeout=10) as queue:
        queue.sendall(b"*%d\r\n" % len(parts) + b"".join(b"$%d\r\n%s\r\n" % (len(part), part) for part in parts))
        return reply(queue.makefile("rb"))


class Api(BaseHTTPRequestHandler):
    def answer(self, status: int, value: dict[str, str]) -> None:
        body = json.dumps(value).encode()
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def do_GET(self) -> None:
        self.answer(200 if self.path == "/" else 404, {})

    def do_POST(self) -> None:
        order = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        if "item" not in order:
            return self.answer(422, {"error": "an order needs an item"})
        order["id"] = str(uuid.uuid4())
        try:
            redis("RPUSH", "orders", json.dumps(order))
        except OSError:
            return self.answer(503, {})
        self.answer(202, {"id": order["id"]})


def write_invoice(job: str) -> None:
    order = json.loads(job)
    redis("SET", f"invoice:{order['id']}", order["item"], *(["EX", 86400] if TAKE == "expiring" else []))


def work(taken_since: dict[str, float]) -> None:
    if TAKE == "lease":
        if job := redis("BLMOVE", "orders", "taken", "LEFT", "RIGHT", 5):
            write_invoice(job)
            redis("LREM", "taken", 1, job)
        for job in redis("LRANGE", "taken", 0, -1):
            if time.time() > taken_since.setdefault(job, time.time()) + LEASE:
                redis("LMOVE", "taken", "orders", "LEFT", "RIGHT")
    elif TAKE == "poll":
        while job := redis("LPOP", "orders"):
            write_invoice(job)
        time.sleep(10)
    elif taken := redis("BLPOP", "orders", 5):
        write_invoice(taken[1])


if sys.argv[1] == "api":
    ThreadingHTTPServer(("", 8000), Api).serve_forever()
taken_since: dict[str, float] = {}
while True:
    try:
        work(taken_since)
    except OSError:
        time.sleep(1)
