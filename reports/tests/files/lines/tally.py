"""A service that stores each call in SQLite."""

import sqlite3
from http.server import BaseHTTPRequestHandler, HTTPServer

db = sqlite3.connect("/data/tally.db", isolation_level=None)
db.execute("create table if not exists calls (id integer primary key, path text)")


class Handler(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        db.execute("insert into calls (path) values (?)", (self.path,))
        self.send_response(204)
        self.end_headers()


HTTPServer(("", 8000), Handler).serve_forever()
