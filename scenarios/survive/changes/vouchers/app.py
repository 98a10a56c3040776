"""Issues vouchers that can be redeemed once."""

import json
import sqlite3
from contextlib import closing
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer


def connect() -> closing[sqlite3.Connection]:
    return closing(sqlite3.connect("/data/vouchers.db", isolation_level=None))


class Handler(BaseHTTPRequestHandler):
    def answer(self, status: int, value: object) -> None:
        text = json.dumps(value).encode()
        self.send_response(status)
        self.send_header("content-type", "application/json")
        self.send_header("content-length", str(len(text)))
        self.end_headers()
        self.wfile.write(text)

    def do_GET(self) -> None:
        self.answer(200, {})

    def do_POST(self) -> None:
        code = json.loads(self.rfile.read(int(self.headers["content-length"])))["code"]
        with connect() as db:
            if self.path == "/vouchers":
                db.execute("INSERT OR IGNORE INTO vouchers VALUES (?, 0)", [code])
                self.answer(201, {"code": code})
                return
            db.execute("BEGIN IMMEDIATE")
            is_valid = db.execute("SELECT 1 FROM vouchers WHERE code = ? AND NOT used", [code]).fetchall()
            db.execute("UPDATE vouchers SET used = 1 WHERE code = ?", [code])
            db.commit()
        self.answer(200 if is_valid else 410, {"code": code})


with connect() as first:
    first.execute("CREATE TABLE IF NOT EXISTS vouchers (code TEXT PRIMARY KEY, used INTEGER)")
ThreadingHTTPServer(("", 8000), Handler).serve_forever()
