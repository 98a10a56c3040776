"""Takes orders, and leaves their receipts to a worker that polls a table of jobs."""

import json
import socket
import sys
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

POLL = 2


class Postgres:
    def __init__(self) -> None:
        self.file = socket.create_connection(("db", 5432)).makefile("rwb")
        self.send(b"", b"\0\3\0\0user\0postgres\0\0")

    def send(self, kind: bytes, body: bytes) -> list[str]:
        self.file.write(kind + (len(body) + 4).to_bytes(4) + body)
        self.file.flush()
        values = []
        while True:
            head = self.file.read(5)
            if not head or head.startswith(b"E"):
                raise OSError("the query fails")
            data = self.file.read(int.from_bytes(head[1:]) - 4)
            if head.startswith(b"D"):
                values.append(data[6:].decode())
            elif head.startswith(b"Z"):
                return values

    def ask(self, query: str) -> list[str]:
        return self.send(b"Q", query.encode() + b"\0")


class Handler(BaseHTTPRequestHandler):
    def answer(self, status: int, value: object) -> None:
        text = json.dumps(value).encode()
        self.send_response(status)
        self.send_header("content-type", "application/json")
        self.send_header("content-length", str(len(text)))
        self.end_headers()
        self.wfile.write(text)

    def do_GET(self) -> None:
        self.answer(200, Postgres().ask("select item from orders order by id"))

    def do_POST(self) -> None:
        item = json.loads(self.rfile.read(int(self.headers["content-length"])))["item"]
        db = Postgres()
        db.ask("begin")
        [order] = db.ask(f"insert into orders (item) values ($a${item}$a$) returning id")
        db.ask(f"insert into jobs (order_id) values ({order})")
        db.ask("commit")
        self.answer(201, {"id": int(order)})


def work() -> None:
    db = Postgres()
    while True:
        db.ask("begin")
        for order in db.ask("select order_id from jobs where state = 'queued' for update skip locked"):
            db.ask(f"insert into receipts (order_id) values ({order})")
            db.ask(f"update jobs set state = 'done' where order_id = {order}")
        db.ask("commit")
        time.sleep(POLL)


if sys.argv[1] == "worker":
    work()
else:
    ThreadingHTTPServer(("", 8000), Handler).serve_forever()
