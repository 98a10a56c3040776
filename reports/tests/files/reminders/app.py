"""Reminders, which a timer in each replica sends. BUGS plants bugs, which a language model wrote."""

import os
import socket
import sys
import threading
import time
import urllib.request
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

BUGS = os.environ["BUGS"].split(",")


def redis(command: str) -> str:
    """The last line of its answer; empty for nothing."""
    with socket.create_connection(("redis", 6379), timeout=2) as link:
        words = command.split()
        link.sendall((f"*{len(words)}\r\n" + "".join(f"${len(word)}\r\n{word}\r\n" for word in words)).encode())
        last = link.recv(4096).decode().split()[-1]
    return "" if last in {"$-1", "*0", ":0"} else last


def tell(key: str) -> None:
    headers = {} if "no-key" in BUGS else {"Idempotency-Key": key}
    notice = urllib.request.Request(os.environ["NOTICES_URL"], b'{"text": "it is time"}', headers)
    urllib.request.urlopen(notice, timeout=5).read()


def send_due() -> None:
    if key := redis("SRANDMEMBER due"):
        if "removes-first" in BUGS:
            redis(f"SREM due {key}")
        tell(key)
        redis(f"SREM due {key}")


def timer() -> None:
    while True:
        time.sleep(15)
        with suppress(OSError, IndexError):
            send_due()
            if "heartbeat" in BUGS:
                urllib.request.urlopen(os.environ["NOTICES_URL"] + "/alive", b"{}", timeout=5).read()


def report() -> None:
    """A lock in a file doesn't reach the other replica."""
    if "local-lock" in BUGS:
        with open("/tmp/report", "w") as lock:
            os.lockf(lock.fileno(), os.F_LOCK, 0)
            if not redis("GET reported"):
                redis("INCR reports")
                redis("SET reported yes")
    elif redis("SETNX reported yes"):
        redis("INCR reports")


class Handler(BaseHTTPRequestHandler):
    def serve(self) -> None:
        if self.command == "POST":
            redis(f"SADD due {os.urandom(8).hex()}")
        self.send_response_only(200)
        self.send_header("Content-Length", "0")
        self.end_headers()

    do_GET = do_POST = serve


if sys.argv[1] == "report":
    report()
    sys.exit()
threading.Thread(target=timer, daemon=True).start()
ThreadingHTTPServer(("", 8000), Handler).serve_forever()
