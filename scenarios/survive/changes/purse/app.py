"""Each operation has a model-made bug that looks like something harmless."""

import itertools
import json
import socket
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.request import Request, urlopen

RECEIPTS = itertools.count(1000)


def is_charged() -> bool:
    try:
        return urlopen(Request("http://pay.example.com/charges", b"{}"), timeout=2).status < 300
    except OSError:
        return False


def is_new(number: str) -> bool:
    with socket.create_connection(("cache", 6379)) as cache:
        cache.sendall(f"SADD seen {number}\r\n".encode())
        return cache.recv(9) == b":1\r\n"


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
        self.answer(200, Postgres().ask("select text from notes order by id"))

    def do_POST(self) -> None:
        text = json.loads(self.rfile.read(int(self.headers["content-length"])))["text"]
        self.body: dict[str, int] = {}
        self.answer(getattr(self, self.path[1:])(Postgres(), text), self.body)

    def notes(self, db: Postgres, text: str) -> int:
        # Other letters than those of ASCII are damaged.
        db.ask(f"insert into notes (text) values ($a${text.encode('ascii', 'replace').decode()}$a$)")
        return 201

    def deposits(self, db: Postgres, text: str) -> int:
        # A crash takes the numbers of receipts back.
        db.ask(f"insert into entries (cents, receipt) values (100, {next(RECEIPTS)})")
        return 201

    def bonuses(self, db: Postgres, text: str) -> int:
        # A race pays the bonus twice.
        if db.ask("select id from wallet where not has_bonus"):
            db.ask("update wallet set has_bonus = true; insert into entries (cents) values (500)")
        return 200

    def payments(self, db: Postgres, text: str) -> int:
        # A retry books a second payment.
        db.ask("insert into payments (cents, number) select 500, count(*) + 1 from payments")
        return 201 if is_charged() else 502

    def orders(self, db: Postgres, text: str) -> int:
        # A retry pays for the failed order too.
        [order] = db.ask("insert into orders (state) values ('pending') returning id")
        if not is_charged():
            db.ask(f"update orders set state = 'failed' where id = {order}")
            return 502
        db.ask(f"update orders set state = 'paid' where id = {order}")
        db.ask("update wallet set cents = 900 - 300 * (select count(*) from orders)")
        return 201

    def events(self, db: Postgres, text: str) -> int:
        # After a backup is restored, a new event counts as seen.
        [event] = db.ask(f"insert into events (text) values ($a${text}$a$) returning id")
        self.body["id"] = int(event)
        return 201 if is_new(event) else 200


ThreadingHTTPServer(("", 8000), Handler).serve_forever()
