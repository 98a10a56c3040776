"""Counts in the table that the path names, with a lost update. CLIENT is a command that runs SQL on a server."""

import json
import os
import sqlite3
import subprocess
from contextlib import closing
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer


def sql(statement: str) -> str:
    if client := os.environ.get("CLIENT"):
        return subprocess.check_output([*client.split(), statement], text=True)
    with closing(sqlite3.connect("/data/a.db", isolation_level=None, timeout=30)) as database:
        return "".join(str(row[0]) for row in database.execute(statement))


class Handler(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        print(*json.loads(self.rfile.read(int(self.headers["content-length"]))).values(), flush=True)
        count = float(sql(f"select n from {self.path[1:]} where id = 1"))
        sql(f"update {self.path[1:]} set n = {count + 1:.0f} where id = 1")
        self.send_response(200)
        self.end_headers()


if not os.path.exists("/data/a.db"):
    with closing(sqlite3.connect("/data/a.db")) as new, open("/app/schema.sql") as schema:
        new.executescript(schema.read())
ThreadingHTTPServer(("", 8000), Handler).serve_forever()
