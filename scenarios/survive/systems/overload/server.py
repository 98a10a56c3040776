"""Three model-made ways to stay overloaded. KIND is the part that this process plays; CURE switches its cure on."""

import contextlib
import http.client
import itertools
import os
import random
import socket
import threading
import time
from collections.abc import Callable
from http.server import BaseHTTPRequestHandler, HTTPServer, ThreadingHTTPServer

KIND, CURED = os.environ["KIND"], bool(os.environ.get("CURE"))
HOST, PORT = os.environ.get("HOST", "0.0.0.0"), int(os.environ.get("PORT", 8080))
BACKENDS = os.environ.get("BACKEND", "").split(",")
queries, turns, retries = threading.Semaphore(2), itertools.count(), 0.0


def get(address: str, timeout: float) -> bool | None:
    """Whether it succeeds; None if nothing listens there."""
    try:
        with contextlib.closing(http.client.HTTPConnection(address, timeout=timeout)) as backend:
            backend.request("GET", "/")
            return backend.getresponse().status == 200
    except OSError as error:
        return None if isinstance(error, ConnectionRefusedError) else False


def redis(command: str) -> bytes:
    host, port = os.environ["CACHE"].split(":")
    with contextlib.suppress(OSError), socket.create_connection((host, int(port)), timeout=0.5) as cache:
        cache.sendall(command.encode() + b"\r\n")
        return cache.recv(100)
    return b""


def work() -> bool:
    """The scenario says what this costs. On the host, SLEEP stands in for a quiet core."""
    time.sleep(float(os.environ.get("SLEEP", 0)))
    return True


def retry() -> bool:
    """Tries three times. The cure is a budget of one retry for ten requests."""
    global retries
    retries = min(retries + 0.1, 5)
    for _attempt in range(3):
        if get(BACKENDS[0], 0.5):
            return True
        if CURED and retries < 1:
            break
        retries -= 1
    return False


def look_aside() -> bool:
    """Fills the cache only from answers that come in time. The cure sheds misses beyond two at once."""
    key = random.randrange(40)
    if redis(f"GET {key}").startswith(b"$1"):
        return True
    if CURED and not queries.acquire(blocking=False):
        return False
    found = get(BACKENDS[0], 0.5)
    queries.release()
    return bool(found and redis(f"SET {key} 1"))


def balance() -> bool:
    """Asks the replicas in turn, and the other one if the first is down."""
    turn = next(turns)
    answer = get(BACKENDS[turn % 2], 2)
    return bool(get(BACKENDS[(turn + 1) % 2], 2) if answer is None else answer)


def health() -> bool:
    """Waits behind all requests. The cure answers at once."""
    return CURED or bool(get(f"127.0.0.1:{PORT}", 2))


def serve(server: type[HTTPServer], port: int, answer: Callable[[], bool]) -> None:
    class Handler(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            status = 200 if answer() else 503
            with contextlib.suppress(OSError):
                self.wfile.write(b"HTTP/1.0 %d -\r\nContent-Length: 0\r\n\r\n" % status)

    server.request_queue_size = 1024
    server((HOST, port), Handler).serve_forever()


if "HEALTH" in os.environ:
    threading.Thread(target=serve, args=[ThreadingHTTPServer, int(os.environ["HEALTH"]), health]).start()
KINDS = {"work": work, "retry": retry, "look-aside": look_aside, "balance": balance}
serve(HTTPServer if KIND == "work" else ThreadingHTTPServer, PORT, KINDS[KIND])
