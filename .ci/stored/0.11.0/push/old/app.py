"""Wallets with a model-made bug: a deposit can overwrite another."""

import json
import os
import sqlite3
from contextlib import closing
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer


def connect() -> closing[sqlite3.Connection]:
    return closing(sqlite3.connect("/data/bank.db", isolation_level=None))


def deposit(db: sqlite3.Connection, wallet: str, cents: int) -> bool:
    found = db.execute("SELECT cents FROM wallets WHERE id = ?", [wallet]).fetchall()
    if os.environ["ATOMIC"] == "1":
        db.execute("UPDATE wallets SET cents = cents + ? WHERE id = ?", [cents, wallet])
    elif found:
        db.execute("UPDATE wallets SET cents = ? WHERE id = ?", [found[0][0] + cents, wallet])
    return bool(found)


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_GET(self) -> None:
        with connect() as db:
            self.answer(200, {"wallets": db.execute("SELECT * FROM wallets").fetchall()})

    def do_POST(self) -> None:
        cents = json.loads(self.rfile.read(int(self.headers["content-length"])))["cents"]
        with connect() as db:
            if self.path == "/wallets":
                self.answer(201, {"id": db.execute("INSERT INTO wallets (cents) VALUES (?)", [cents]).lastrowid})
            else:
                self.answer(200 if deposit(db, self.path.split("/")[2], cents) else 404, {})

    def answer(self, status: int, value: object) -> None:
        body = json.dumps(value).encode()
        self.send_response_only(status)
        self.send_header("content-type", "application/json")
        self.send_header("content-length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


with connect() as setup:
    setup.execute("CREATE TABLE IF NOT EXISTS wallets (id INTEGER PRIMARY KEY, cents INTEGER)")
ThreadingHTTPServer(("", 8000), Handler).serve_forever()
