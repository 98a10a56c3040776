"""The same five writes and one read for each of many tables. Each request first reads its account."""

import json
import os
import queue
import socket
import struct
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

LETTERS = str.maketrans("0123456789", "abcdefghij")
TABLES = [f"kind_{number + 1}".translate(LETTERS) for number in range(int(os.environ["KINDS"]))]
CHANGES = {"vote": "votes = votes + 1", "close": "is_open = false"}


class Database:
    """One connection, with PostgreSQL's simple queries."""

    def __init__(self) -> None:
        self.stream = socket.create_connection(("db", 5432)).makefile("rwb")
        self.run("\0\3\0\0user\0postgres\0", kind=b"")

    def run(self, text: str, kind: bytes = b"Q") -> str | None:
        """The only value of the last row."""
        body, value = text.encode() + b"\0", None
        self.stream.write(kind + struct.pack("!I", len(body) + 4) + body)
        self.stream.flush()
        while (head := self.stream.read(5))[:1] not in (b"", b"E"):
            message = self.stream.read(struct.unpack("!I", head[1:])[0] - 4)
            if head[:1] == b"Z":
                return value
            value = message[6:].decode() if head[:1] == b"D" else value
        raise OSError("the query failed")


idle: queue.SimpleQueue[Database] = queue.SimpleQueue()


def perform(db: Database, method: str, parts: list[str], title: str) -> str | None:
    """The row after the request, if there is one."""
    table, row = parts[0], "returning to_json(own)"
    db.run("select name from accounts where id = 1")
    if len(parts) == 1:
        return db.run(f"insert into {table} as own (title) values ('{title}') {row}")
    where = f"where id = {int(parts[1])}"
    if method == "GET":
        return db.run(f"select to_json(own) from {table} own {where}")
    db.run("begin")
    found = db.run(f"select is_open from {table} {where} for update")
    if method == "DELETE":
        found = db.run(f"delete from {table} own {where} {row}")
    elif found:
        change = CHANGES[parts[2]] if method == "POST" else f"title = '{title}'"
        found = db.run(f"update {table} own set {change} {where} {row}")
    db.run("commit")
    return found


class Api(BaseHTTPRequestHandler):
    def log_message(self, *_: object) -> None:
        pass

    def serve(self) -> None:
        body = json.loads(self.rfile.read(int(self.headers.get("content-length", 0))) or "{}")
        parts, status, found = self.path.split("/")[1:], 404, None
        try:
            if parts[0] in TABLES:
                db = Database() if idle.empty() else idle.get()
                found = perform(db, self.command, parts, body.get("title", "").replace("'", "''"))
                idle.put(db)
        except OSError:
            status = 503
        self.send_response(200 if found else status)
        self.end_headers()
        self.wfile.write((found or "{}").encode())

    do_GET = do_POST = do_PUT = do_DELETE = serve


if __name__ == "__main__":
    columns = "id serial primary key, title text, votes int default 0, is_open bool default true"
    tables = "".join(f"create table if not exists {table} ({columns});" for table in TABLES)
    Database().run(f"{tables} create table if not exists accounts as select 1 as id, 'ada' as name")
    ThreadingHTTPServer(("", 8000), Api).serve_forever()
