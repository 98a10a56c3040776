"""Answers each request. At most every few seconds, it calls each service in CALLS first."""

import contextlib
import os
import socket
import time

called = -10.0
with socket.create_server(("", 8000)) as server:
    while True:
        with server.accept()[0] as client, contextlib.suppress(OSError):
            client.recv(4096)
            if time.monotonic() - called > 3:
                for name in os.environ.get("CALLS", "").split():
                    with socket.create_connection((name, 8000), timeout=1) as callee:
                        callee.sendall(b"GET / HTTP/1.0\r\n\r\n")
                        callee.recv(4096)
                called = time.monotonic()
            client.sendall(b"HTTP/1.0 200 OK\r\nContent-Length: 0\r\n\r\n")
