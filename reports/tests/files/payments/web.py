"""Orders whose provider calls back. BUGS chooses a design, or plants bugs, which a language model wrote."""

import json
import os
import sqlite3
import urllib.request
from contextlib import closing
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

BUGS = os.environ["BUGS"].split(",")
STATES = ["new", "pending", "paid", "refunded"]
SCHEMA = """
create table if not exists orders (id integer primary key, cents int, state text, charge text, version int default 1);
create table if not exists history (id integer primary key, item integer, old text, new text);
create table if not exists deliveries (id integer primary key, charge text, state text);
create table if not exists waiting (charge text, state text);
create table if not exists till (id integer primary key, cents integer);
insert or ignore into till values (1, 0);
"""


def connect() -> sqlite3.Connection:
    return sqlite3.connect("/data/shop.db", isolation_level=None)


def move(db: sqlite3.Connection, order: int, state: str, *, is_checked: bool = True) -> None:
    old, cents = db.execute("select state, cents from orders where id = ?", (order,)).fetchone()
    if is_checked and STATES.index(state) <= STATES.index(old):
        return
    db.execute("update orders set state = ?, version = version + 1 where id = ?", (state, order))
    db.execute("insert into history (item, old, new) values (?, ?, ?)", (order, old, state))
    if state == "paid" or (old, state) == ("paid", "refunded"):
        db.execute("update till set cents = cents + ?", (cents if state == "paid" else -cents,))


def add_order(db: sqlite3.Connection, cents: int) -> int:
    order = db.execute("insert into orders (cents, state) values (?, 'new') returning id", (cents,)).fetchall()[0][0]
    call = json.dumps({"reference": order, "cents": cents}).encode()
    charge = json.load(urllib.request.urlopen(os.environ["CHARGES_URL"], call, timeout=10))["id"]
    db.execute("begin immediate")
    db.execute("update orders set charge = ? where id = ?", (charge, order))
    move(db, order, "pending", is_checked="overwrites" not in BUGS)
    for (state,) in db.execute("select state from waiting where charge = ?", (charge,)).fetchall():
        move(db, order, state)
    db.commit()
    return 201


def hear(db: sqlite3.Connection, state: str, event: Any) -> int:
    db.execute("begin immediate")
    db.execute("insert into deliveries (charge, state) values (?, ?)", (event["charge"], state))
    column, value = ("id", event["order"]) if "by-reference" in BUGS else ("charge", event["charge"])
    orders = db.execute(f"select id from orders where {column} = ?", (value,)).fetchall()
    for (order,) in orders:
        move(db, order, state, is_checked="unchecked" not in BUGS)
    if not orders and "keeps-unknown" in BUGS:
        db.execute("insert into waiting values (?, ?)", (event["charge"], state))
    db.commit()
    return 200 if orders or {"keeps-unknown", "drops-unknown"} & set(BUGS) else 404


class Handler(BaseHTTPRequestHandler):
    def answer(self, status: int) -> None:
        self.send_response_only(status)
        self.send_header("Content-Length", "0")
        self.end_headers()

    def do_GET(self) -> None:
        self.answer(200)

    def do_POST(self) -> None:
        body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        with closing(connect()) as db:
            status = add_order(db, body["cents"]) if self.path == "/orders" else hear(db, self.path[8:], body)
        self.answer(status)


with closing(connect()) as first:
    first.executescript(SCHEMA)
ThreadingHTTPServer(("", 8000), Handler).serve_forever()
