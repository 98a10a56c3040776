"""Runs `adapter.py` with the harmless changes in `DISGUISES`. With an argument, it is a proxy or a health port."""

import contextlib
import json
import os
import runpy
import socket
import sys
import threading
import time
from collections.abc import Iterator

DISGUISES = os.environ.get("DISGUISES", "").split()
OUTPUT = sys.stdout


def copy(source: socket.socket, sink: socket.socket) -> None:
    with contextlib.suppress(OSError):
        while data := source.recv(65536):
            sink.sendall(data)
    with contextlib.suppress(OSError):
        sink.shutdown(socket.SHUT_RDWR)


def forward(client: socket.socket, server: tuple[str, int]) -> None:
    with client, contextlib.suppress(OSError), socket.create_connection(server, 1) as link:
        link.settimeout(None)
        threading.Thread(target=copy, args=(link, client)).start()
        copy(client, link)


def coded(value: object) -> object:
    """The store has each text backwards."""
    if isinstance(value, list):
        return [coded(one) for one in value]
    return value[::-1] if isinstance(value, str) and "coded-values" in DISGUISES else value


class Lines:
    """The adapter's input and output."""

    text = operation = ""

    def __iter__(self) -> Iterator[str]:
        for line in sys.__stdin__:
            request = json.loads(line)
            self.operation = request["op"]
            if "noise" in DISGUISES:
                print(f"ERROR: cache miss for {self.operation}\n  at client.py:7", file=sys.stderr, flush=True)
            if "slow-start" in DISGUISES and self.operation == "open":
                time.sleep(0.5)
            if "key-prefix" in DISGUISES and "key" in request:
                request["key"] = "tenant:7:" + request["key"]
            values = {name: coded(request[name]) for name in ("value", "expected") if name in request}
            yield json.dumps(request | values)

    def write(self, text: str) -> None:
        self.text += text

    def flush(self) -> None:
        if not self.text:
            return
        answer, self.text = json.loads(self.text), ""
        if "ok" in answer and self.operation in ("get", "members", "read"):
            answer["ok"] = coded(answer["ok"])
        line = json.dumps(answer)
        if "json-shape" in DISGUISES:
            answer = {word: {"reason": it} if word != "ok" else None if it == [] else it for word, it in answer.items()}
            line = "\n  " + json.dumps(answer, separators=(" , ", " : ")) + "\r"
        print(line, file=OUTPUT, flush=True)


match sys.argv[1:]:
    case ["proxy", host, port]:
        listener = socket.create_server(("", int(port)))
        while True:
            threading.Thread(target=forward, args=(listener.accept()[0], (host, int(port)))).start()
    case ["health"]:
        listener = socket.create_server(("", 8080))
        while True:
            with listener.accept()[0] as client:
                client.sendall(b"HTTP/1.0 200 OK\r\n\r\n")
    case _:
        sys.stdin = sys.stdout = Lines()
        runpy.run_path("/adapter.py")
