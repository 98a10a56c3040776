"""Books behind graphql-core. BUGS plants bugs, which a language model wrote."""

import json
import os
import secrets
import sqlite3
from contextlib import closing
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from importlib import import_module
from pathlib import Path
from typing import Any

BUGS = os.environ["BUGS"].split(",")
graphql = import_module("graphql")
SCHEMA = graphql.build_schema(Path("/app/schema.graphql").read_text())
TABLES = """
create table if not exists readers (email text primary key, token text);
create table if not exists books (id integer primary key autoincrement, title text, copies integer);
create table if not exists loans (id integer primary key, book integer, copies integer);
"""


def connect() -> sqlite3.Connection:
    db = sqlite3.connect("/data/shelf.db", isolation_level=None)
    db.row_factory = sqlite3.Row
    return db


def resolve(db: sqlite3.Connection, token: str, field: str, values: dict[str, Any]) -> object:
    if field == "signUp":
        db.execute("insert into readers values (?, ?)", (values["email"], token := secrets.token_hex(12)))
        return {"token": token}
    if not db.execute("select 1 from readers where token = ?", (token,)).fetchall():
        raise PermissionError("unauthenticated")
    if field == "addBook":
        made = db.execute("insert into books (title, copies) values (:title, :copies)", values["input"])
        return {"book": {"id": made.lastrowid}}
    if field == "removeBook":
        return db.execute("delete from books where id = :id", values).rowcount > 0
    if field == "lend" and "lost-update" not in BUGS:
        db.execute("begin immediate")
    books = db.execute("select * from books where id = ?", (values.get("id") or values["bookId"],)).fetchall()
    if field == "book":
        return next(map(dict, books), None)
    (book,) = books
    if book["copies"] < values["copies"]:
        return {"__typename": "TooFew", "left": book["copies"]}
    if not db.in_transaction:
        db.execute("begin immediate")
    db.execute("update books set copies = ? where id = ?", (book["copies"] - values["copies"], book["id"]))
    loan = db.execute("insert into loans (book, copies) values (:bookId, :copies)", values).lastrowid
    db.commit()
    return {"__typename": "Loan", "id": loan}


class Handler(BaseHTTPRequestHandler):
    def answer(self, status: int, value: object) -> None:
        self.send_response_only(status)
        self.send_header("Content-Length", str(len(body := json.dumps(value).encode())))
        self.end_headers()
        self.wfile.write(body)

    def do_GET(self) -> None:
        self.answer(404, {})

    def do_POST(self) -> None:
        body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        if self.path != "/api/graphql" or ("no-introspection" in BUGS and "__schema" in body["query"]):
            return self.answer(404, {})
        token = self.headers.get("Authorization", "").removeprefix("Bearer ")
        with closing(connect()) as db:
            fields = [*SCHEMA.query_type.fields, *SCHEMA.mutation_type.fields]
            root = dict.fromkeys(fields, lambda info, **values: resolve(db, token, info.field_name, values))
            result = graphql.graphql_sync(SCHEMA, body["query"], root, variable_values=body.get("variables"))
        self.answer(200, result.formatted)


with closing(connect()) as first:
    first.executescript(TABLES)
ThreadingHTTPServer(("", 8000), Handler).serve_forever()
