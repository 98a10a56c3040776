"""An address book."""

import json
import sqlite3
import traceback
from contextlib import closing
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_GET(self) -> None:
        self.answer("SELECT id, email FROM contacts")

    def do_POST(self) -> None:
        contact = json.loads(self.rfile.read(int(self.headers["content-length"])))
        self.answer("INSERT INTO contacts (email) VALUES (?)", contact.get("address"))

    def answer(self, statement: str, *values: object) -> None:
        try:
            with closing(sqlite3.connect("/data/book.db", isolation_level=None)) as db:
                status, rows = 200, db.execute(statement, values).fetchall()
        except sqlite3.Error:
            traceback.print_exc()
            status, rows = 500, []
        body = json.dumps([{"id": number, "address": address} for number, address in rows]).encode()
        self.send_response_only(status)
        self.send_header("content-type", "application/json")
        self.send_header("content-length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


ThreadingHTTPServer(("", 8000), Handler).serve_forever()
