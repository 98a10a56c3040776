"""A payment overwrites a slow top-up, and a total of notes is stale until the next note. A language model wrote it."""

import json
import sqlite3
import time
from contextlib import closing
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any


def sql(text: str, *values: object) -> list[Any]:
    with closing(sqlite3.connect("/data/app.db", isolation_level=None)) as db:
        return db.execute(text, values).fetchall()


class Handler(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        self.send_response_only(200)
        self.end_headers()
        # This flag is data: the request has its effect.
        self.wfile.write(b'{"success": false}')

    def do_POST(self) -> None:
        body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        if self.path == "/top-ups":
            time.sleep(1.5)
            sql("update wallet set cents = cents + ?", body["cents"])
        elif self.path == "/payments":
            sql("update wallet set cents = ?", sql("select cents from wallet")[0][0] - body["cents"])
        else:
            count = len(sql("select 1 from notes"))
            sql("insert into notes values (?)", body["text"])
            sql("update totals set notes = ?", count + 1)
        self.do_GET()


for table in ["wallet as select 0 as cents", "totals as select 0 as notes", "notes (text)"]:
    sql(f"create table if not exists {table}")
ThreadingHTTPServer(("", 8000), Handler).serve_forever()
