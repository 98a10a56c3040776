"""Comments that a worker counts in the same SQLite file. Refusals have status 200. Its bugs are model-made."""

import contextlib
import json
import os
import sqlite3
import sys
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

BUGS = os.environ["BUGS"].split(",")
SCHEMA = """
pragma journal_mode = wal;
create table if not exists comments (id integer primary key, text, at, state default 'new');
create table if not exists totals (id integer primary key, comments);
insert or ignore into totals values (1, 0);
"""


def connect() -> contextlib.closing[sqlite3.Connection]:
    return contextlib.closing(sqlite3.connect("/data/blog.db", timeout=30))


class Handler(BaseHTTPRequestHandler):
    def answer(self, body: object) -> None:
        self.send_response_only(200)
        self.end_headers()
        self.wfile.write(json.dumps(body).encode())

    def do_GET(self) -> None:
        with connect() as db:
            self.answer(db.execute("select comments from totals").fetchone())

    def do_POST(self) -> None:
        text = json.loads(self.rfile.read(int(self.headers["Content-Length"])))["text"]
        with connect() as db, db:
            is_early = db.execute("select 1 from comments where at > ?", (time.time() + 60,)).fetchall()
            if not is_early:
                db.execute("insert into comments (text, at) values (?, ?)", (text, time.time()))
        self.answer({"note": "too fast"} if is_early and "lies" not in BUGS else {"note": "thanks", "text": text})


def work(db: sqlite3.Connection) -> None:
    for (number,) in db.execute("select id from comments where state = 'new'").fetchall():
        db.execute("update totals set comments = comments + 1")
        if "two-commits" in BUGS:
            db.commit()
        db.execute("update comments set state = 'counted' where id = ?", (number,))
        db.commit()


if sys.argv[1] == "web":
    ThreadingHTTPServer(("", 8000), Handler).serve_forever()
with connect() as own:
    if sys.argv[1] == "migrate":
        own.executescript(SCHEMA)
    while sys.argv[1] == "worker":
        work(own)
        time.sleep(1)
