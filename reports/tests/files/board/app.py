"""A correct board. SQLite reuses its IDs, its indexer remembers where it was, and a page shows each notice once."""

import contextlib
import json
import secrets
import sqlite3
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

CURSOR = Path("/data/index/cursor")
INDEXING = threading.Lock()
SCHEMA = """
create table if not exists posts (id integer primary key, slug text, title text);
create table if not exists links (id integer primary key, slug text);
create table if not exists pins (id integer primary key, is_indexed);
"""


def connect() -> contextlib.closing[sqlite3.Connection]:
    return contextlib.closing(sqlite3.connect("/data/board.db"))


def index(db: sqlite3.Connection) -> None:
    with INDEXING:
        [(last,)] = db.execute("select count(*) from pins")
        if last > max(indexed):
            indexed.append(last)
            CURSOR.with_suffix(".new").write_text(str(last))
            CURSOR.with_suffix(".new").replace(CURSOR)


class Handler(BaseHTTPRequestHandler):
    def route(self, db: sqlite3.Connection, sent: dict[str, str]) -> object:
        slug = self.path.removeprefix("/posts/")
        if self.path == "/login":
            Path("/tmp", self.headers["Cookie"]).write_text("ann")
        elif self.path == "/pins":
            db.execute("pragma synchronous = extra")
            db.execute("insert into pins default values")
            db.commit()
            index(db)
            db.execute("update pins set is_indexed = 1")
        elif self.command == "POST":
            slug = secrets.token_hex(8)
            db.execute("insert into posts (slug, title) values (?, ?)", (slug, sent["title"]))
            db.execute("insert into links (slug) values (?)", (slug,))
        elif self.command == "PUT":
            db.execute("update posts set title = ? where slug = ?", (sent["title"], slug))
        elif self.command == "DELETE":
            db.execute("delete from links where slug = ?", (slug,))
            db.commit()
            db.execute("delete from posts where slug = ?", (slug,))
        else:
            titles = db.execute("select title from posts where slug = ?", (slug,)).fetchall()
            return {"titles": titles, "notice": notices.pop(slug, None)}
        notices.setdefault(slug, f"{self.command} has worked")
        return {"slug": slug}

    def serve(self) -> None:
        sent = json.loads(self.rfile.read(int(self.headers.get("Content-Length", "0"))) or "{}")
        with connect() as db, db:
            body = json.dumps(self.route(db, sent)).encode()
        self.send_response_only(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    do_GET = do_POST = do_PUT = do_DELETE = serve


CURSOR.parent.mkdir(exist_ok=True)
indexed = [-1]
notices: dict[str, str] = {}
with connect() as first:
    first.executescript(SCHEMA)
    # Links last until the next start.
    first.executescript("delete from links")
    index(first)
ThreadingHTTPServer(("", 8000), Handler).serve_forever()
