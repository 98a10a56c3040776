"""Secrets that should be shown once, with a model-made race. As behind a proxy, only the home page works at first."""

import json
import random
import socket
import string
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

READY = time.monotonic() + 2


def redis(command: str) -> list[str]:
    with socket.create_connection(("redis", 6379)) as connection:
        connection.sendall(f"{command}\r\n".encode())
        return connection.recv(4096).decode().splitlines()


class Handler(BaseHTTPRequestHandler):
    def answer(self, status: int, value: str = "") -> None:
        self.send_response_only(status)
        self.end_headers()
        self.wfile.write(json.dumps({"value": value}).encode())

    def do_GET(self) -> None:
        self.answer(200)

    def do_POST(self) -> None:
        body, key = self.rfile.read(int(self.headers["Content-Length"])), self.path.rsplit("/")[-1]
        if time.monotonic() < READY:
            self.answer(502)
        elif body:
            key = "".join(random.choices(string.ascii_lowercase, k=10))
            redis(f"SET {key} {json.dumps(json.loads(body)['text'])} EX 86400")
            redis("INCR made")
            self.answer(200, key)
        elif found := redis(f"GET {key}")[1:]:
            redis(f"DEL {key}")
            self.answer(200, found[0])
        else:
            self.answer(404)


ThreadingHTTPServer(("", 8000), Handler).serve_forever()
