"""An API that asks a store for each page. `/alive` asks nothing. With the argument `store`, it is that store."""

import os
import socket
import sys


def answer(request: bytes) -> str:
    if sys.argv[1] == "store" or b"/alive" in request:
        return "200 OK"
    try:
        with socket.create_connection((os.environ["STORE_HOST"], 9000), timeout=1) as store:
            store.sendall(b"GET / HTTP/1.1\r\n\r\n")
            store.recv(999)
    except OSError:
        return "500 Internal Server Error"
    return "200 OK"


backlog = int(os.environ.get("BACKLOG", "16"))
if os.path.exists("/etc/api/limits.conf"):
    with open("/etc/api/limits.conf") as limits:
        backlog = int(limits.read().split("=")[1])
server = socket.create_server(("", 9000 if sys.argv[1] == "store" else 8000), backlog=backlog)
while True:
    with server.accept()[0] as connection:
        if request := connection.recv(9999):
            head = f"HTTP/1.1 {answer(request)}\r\nconnection: close\r\ncontent-length: 2\r\n\r\n"
            connection.sendall(head.encode() + b"ok")
