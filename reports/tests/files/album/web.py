"""Photos in files and SQLite, behind a first-run form. BUGS plants bugs, which a language model wrote."""

import contextlib
import email
import json
import os
import queue
import re
import secrets
import smtplib
import sqlite3
import sys
import time
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import parse_qsl

BUGS = os.environ["BUGS"].split(",")
DATA = Path(os.environ.get("DATA", "/data"))
POOL: queue.SimpleQueue[sqlite3.Connection] = queue.SimpleQueue()
SCHEMA = """
create table if not exists owners (email text primary key, link text, session text, key text) without rowid;
create table if not exists photos (id integer primary key, title text, file text, likes integer default 0);
create table if not exists views (id integer primary key, photo integer references photos (id));
create table if not exists tags (name text);
"""
Answer = tuple[int, str, dict[str, str]]


@contextlib.contextmanager
def database() -> Iterator[sqlite3.Connection]:
    """Connections are kept, and so are their caches."""
    try:
        db = POOL.get_nowait()
    except queue.Empty:
        db = sqlite3.connect(DATA / "album.db", isolation_level=None, check_same_thread=False)
        db.execute(f"pragma journal_mode = {os.environ['JOURNAL']}")
    try:
        yield db
    finally:
        db.rollback()
        POOL.put(db)


def data(value: object, status: int = 200) -> Answer:
    return status, json.dumps(value), {}


def set_up(db: sqlite3.Connection, form: dict[str, str], cookies: str) -> Answer:
    if f"guard={form.get('guard')}" not in cookies:
        return 403, "<html><title>Setup</title><p class='error'>The form has expired.</p></html>", {}
    link = secrets.token_hex(12)
    db.execute("insert or replace into owners (email, link) values (?, ?)", (form["email"], link))
    with smtplib.SMTP(os.environ.get("SMTP", "mail:1025")) as server:
        text = f"To: {form['email']}\nSubject: Welcome\n\nOpen http://localhost:8000/confirm/{link} to begin.\n"
        server.sendmail("album@example.com", form["email"], text)
    return 303, "", {"Location": "/"}


def add_photo(db: sqlite3.Connection, media: str, body: bytes) -> Answer:
    form = email.message_from_bytes(f"Content-Type: {media}\n\n".encode() + body)
    title, photo = (bytes(part.get_payload(decode=True)) for part in list(form.walk())[1:])
    name = secrets.token_hex(8)
    insert = ("insert into photos (title, file) values (?, ?)", (title.decode(), name))
    row = db.execute(*insert) if "row-first" in BUGS else None
    (DATA / "drafts" / name).write_bytes(photo)
    (DATA / "drafts" / name).rename(DATA / "photos" / name)
    return data({"id": (row or db.execute(*insert)).lastrowid}, 201)


def graphql(db: sqlite3.Connection, query: str, values: dict[str, int]) -> Answer:
    if not query.startswith("mutation"):
        return data({"data": {"photos": db.execute("select title, likes from photos").fetchall()}})
    if "lost-update" not in BUGS:
        db.execute("begin" if "deferred" in BUGS else "begin immediate")
    rows = db.execute("select likes from photos where id = :id", values).fetchall()
    if not rows:
        return data({"data": None, "errors": [{"message": "no such photo"}]})
    db.execute("update photos set likes = ? where id = ?", (rows[0][0] + 1, values["id"]))
    db.commit()
    return data({"data": {"like": True}})


def set_theme(body: bytes) -> Answer:
    theme = DATA / "settings" / "theme.json"
    draft = theme if "in-place" in BUGS else theme.with_suffix(f".{secrets.token_hex(4)}")
    draft.write_bytes(body)
    draft.replace(theme)
    return data({"saved": True})


class Handler(BaseHTTPRequestHandler):
    def route(self, db: sqlite3.Connection, request: str, body: bytes) -> Answer:
        cookies, token = self.headers.get("Cookie", ""), secrets.token_hex(12)
        if request == "GET /":
            page = f"<form method=post action=/setup><input value='{token}' type=hidden name=guard></form>"
            return 200, page, {"Content-Type": "text/html", "Set-Cookie": f"guard={token}; Path=/"}
        if request == "POST /setup":
            return set_up(db, dict(parse_qsl(body.decode())), cookies)
        if link := re.fullmatch("GET /confirm/(.*)", request):
            found = db.execute("update owners set session = ? where link = ?", (token, link[1])).rowcount
            return (200, "", {"Set-Cookie": f"session={token}; Path=/"}) if found else data({}, 404)
        if request == "POST /keys":
            found = db.execute("update owners set key = ? where instr(?, session)", (token, cookies)).rowcount
            return data({"key": token}, 201) if found else data({}, 403)
        login = self.headers["Authorization"]
        if not db.execute("select 1 from owners where 'Bearer ' || key = ?", (login,)).fetchall():
            return data({"detail": "unknown key"}, 401)
        if request == "POST /photos":
            return add_photo(db, self.headers["Content-Type"], body)
        if request == "POST /graphql":
            return graphql(db, json.loads(body)["query"], json.loads(body).get("variables", {}))
        return set_theme(body) if request == "PUT /theme" else data({}, 404)

    def serve(self) -> None:
        body = self.rfile.read(int(self.headers.get("Content-Length", "0")))
        with database() as db:
            status, text, headers = self.route(db, f"{self.command} {self.path}", body)
        self.send_response_only(status)
        for name, value in {"Content-Length": str(len(text)), **headers}.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(text.encode())

    do_GET = do_POST = do_PUT = serve


def tag_day() -> None:
    """The nightly job."""
    day = time.strftime("%F")
    with database() as db:
        if "tag-twice" not in BUGS:
            db.execute("begin immediate")
        if not db.execute("select 1 from tags where name = ?", (day,)).fetchall():
            db.execute("insert into tags values (?)", (day,))
        db.commit()


if sys.argv[1:] == ["tag"]:
    tag_day()
    sys.exit()
for folder in ["drafts", "photos", "settings"]:
    (DATA / folder).mkdir(exist_ok=True)
with database() as first:
    first.executescript(SCHEMA)
ThreadingHTTPServer(("", int(os.environ.get("PORT", "8000"))), Handler).serve_forever()
