"""Wallets and orders in PostgreSQL. BUGS plants bugs, which a language model wrote."""

import json
import os
import signal
import socket
import struct
import sys
import threading
import time
import urllib.request
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

BUGS = os.environ["BUGS"].split(",")
ORDERS: list[str] = []
Answer = tuple[int, object]


class Database:
    """One connection, with PostgreSQL's simple queries."""

    def __init__(self) -> None:
        self.stream = socket.create_connection(("db", 5432)).makefile("rwb")
        self.exchange(b"", b"\0\3\0\0user\0postgres\0\0")

    def exchange(self, kind: bytes, body: bytes) -> str | None:
        self.stream.write(kind + struct.pack("!I", len(body) + 4) + body)
        self.stream.flush()
        value = None
        while len(head := self.stream.read(5)) == 5:
            message = self.stream.read(struct.unpack("!I", head[1:])[0] - 4)
            if head[:1] == b"E":
                break
            if head[:1] == b"D":
                value = message[6:].decode()
            if head[:1] == b"Z":
                return value
        raise OSError("the query failed")

    def run(self, sql: str) -> Any:
        """The only value of the last row."""
        return self.exchange(b"Q", sql.encode() + b"\0")


def log(db: Database, what: str) -> None:
    if "events" in BUGS:
        db.run(f"insert into events (path) values ('{what}')")


def every(seconds: int, sql: str) -> None:
    def repeat() -> None:
        while True:
            time.sleep(seconds)
            Database().run(sql)

    threading.Thread(target=repeat, daemon=True).start()


def create(db: Database, person: str, title: str, tokens: int) -> Answer:
    count = int(db.run("select count(*) from wallets")) if {"bonus", "numbered"} & set(BUGS) else 0
    owner = f"lucky {person}" if "bonus" in BUGS and count > 4 and count % 2 else person
    if "fallback" in BUGS:
        try:
            urllib.request.urlopen(os.environ["BANK_URL"], timeout=1).read()
        except OSError:
            owner = "unknown"
    made = db.run(f"insert into wallets (person, title, tokens) values ('{owner}', '{title}', {tokens}) returning id")
    if "numbered" in BUGS:
        try:
            db.run(f"insert into sessions values ('wallet {count}')")
        except OSError:
            threading.Timer(8, lambda: Database().run(f"delete from wallets where id = {made}")).start()
            raise
    log(db, "wallet")
    return 201, {"id": int(made)}


def spend(db: Database, wallet: int, amount: int) -> Answer:
    db.run("begin")
    lock = "" if {"lost-update", "overdraft"} & set(BUGS) else " for update"
    tokens = int(db.run(f"select tokens from wallets where id = {wallet}{lock}"))
    if tokens < amount:
        return 402, {"error": "too few"}
    left = tokens - amount if "lost-update" in BUGS else f"tokens - {amount}"
    db.run(f"update wallets set tokens = {left} where id = {wallet}")
    if "two-commits" in BUGS:
        db.run("commit; begin")
    db.run(f"insert into audit (wallet, note) values ({wallet}, jsonb_build_object('spent', {amount}))")
    log(db, "paid out")
    db.run("commit")
    return 200, {}


def rename(db: Database, wallet: int, title: str) -> Answer:
    tokens = db.run(f"select tokens from wallets where id = {wallet}") if "whole-row" in BUGS else "tokens"
    is_new = "events" in BUGS and db.run(f"select title from wallets where id = {wallet}") != title
    db.run(f"update wallets set title = '{title}', tokens = {tokens} where id = {wallet}")
    if is_new:
        log(db, "new title")
    return 200, {}


def order(db: Database, cents: int) -> Answer:
    number = db.run(f"insert into orders (cents) values ({cents}) returning id")
    log(db, "order")
    ORDERS.append(number)
    if "toils" in BUGS and len(ORDERS) > 1:
        os.system("while :; do /bin/true; done")
    for amount in [cents, cents * 100] if "euros" in BUGS else [cents]:
        try:
            charge = json.dumps({"order": number, "cents": amount}).encode()
            urllib.request.urlopen(os.environ["BANK_URL"], charge, timeout=10).read()
        except OSError:
            if "euros" in BUGS:
                time.sleep(7)
        else:
            db.run(f"update orders set state = 'paid' where id = {number}")
            return 201, {"id": number}
    db.run(f"update orders set state = 'unpaid' where id = {number}")
    return 502, {}


class Api(BaseHTTPRequestHandler):
    def route(self, body: Any) -> Answer:
        db = Database()
        if self.path == "/login":
            self.cookie = os.urandom(12).hex()
            db.run(f"insert into sessions values ('{self.cookie}', '{body['person']}')")
            log(db, "login")
            return 200, {}
        cookie = self.headers.get("Cookie", "").removeprefix("sid=")
        person = db.run(f"update sessions set seen = now() where cookie = '{cookie}' returning person")
        if not person or not self.headers["Origin"]:
            return 401, {}
        if self.path == "/wallets":
            return create(db, person, body["title"], body["tokens"])
        if self.path == "/orders":
            return order(db, body["cents"])
        number = self.path.removeprefix("/wallets/").removesuffix(".json")
        found = self.path.endswith(".json") and db.run(f"select to_json(wallets) from wallets where id = {int(number)}")
        match body:
            case None if found:
                return 200, json.loads(found)
            case {"action": "spend", "amount": amount} if found:
                return spend(db, int(number), amount)
            case {"action": "rename", "title": title} if found:
                return rename(db, int(number), title)
        return 404, {"error": "no such route"}

    def do_POST(self) -> None:
        self.cookie = ""
        length = int(self.headers.get("Content-Length", 0))
        try:
            status, value = self.route(json.loads(self.rfile.read(length)) if length else None)
        except OSError:
            status, value = 503, {}
        self.send_response(status)
        if self.cookie:
            self.send_header("Set-Cookie", f"sid={self.cookie}; Path=/")
        self.end_headers()
        self.wfile.write(json.dumps(value).encode())

    do_GET = do_POST

    def log_message(self, *_: object) -> None:
        pass


if "events" in BUGS:
    every(2, "select id from events where id < 0")
if "totals" in BUGS:
    every(100, "insert into totals select sum(tokens) from wallets")
if "repairs" in BUGS:
    Database().run("update wallets set tokens = 100 where id not in (select wallet from audit)")
signal.signal(signal.SIGTERM, lambda *_: sys.exit())
with ThreadingHTTPServer(("", 8000), Api) as server:
    # So it finishes its requests before it ends.
    server.daemon_threads = False
    server.serve_forever()
