"""A list of errands behind a login: `server.py DATABASE HOST:PORT`. It migrates when it starts."""

import hashlib
import html
import secrets
import sqlite3
import sys
from http.cookies import SimpleCookie
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import parse_qsl

ENTRANCE = """<form method="post" action="/enter">
<input name="name" placeholder="name"> <input name="password" type="password"> <button>Register or log in</button>
</form>"""
ERRANDS = """<script>
const token = "%s";
const post = (path, fields) =>
  fetch(path, {method: "POST", headers: {"X-Token": token}, body: new URLSearchParams(fields)})
    .then(() => location.reload());
</script>
<input name="title"> <button onclick="post('/errands', {title: this.previousElementSibling.value})">Add</button>
<ul>%s</ul>"""
OPEN = """<li>{title} <button onclick="post('/errands/{id}/done')">Done</button></li>"""
DONE = "<li><s>{title}</s></li>"

db = sqlite3.connect(sys.argv[1], isolation_level=None, check_same_thread=False)


def migrate() -> None:
    applied = db.execute("PRAGMA user_version").fetchone()[0]
    for number, file in enumerate(sorted(Path(__file__).with_name("migrations").iterdir())[applied:], applied + 1):
        db.executescript(f"BEGIN; {file.read_text()} PRAGMA user_version = {number}; COMMIT;")


class Handler(BaseHTTPRequestHandler):
    def answer(self, status: int, text: str = "", headers: dict[str, str] | None = None) -> None:
        self.send_response(status)
        own = {"Content-Type": "text/html; charset=utf-8", "Content-Length": str(len(text.encode()))}
        for name, value in (own | (headers or {})).items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(text.encode())

    def session(self) -> tuple[str, str]:
        """The user and the token of their forms; both are empty for a stranger."""
        cookie = SimpleCookie(self.headers.get("Cookie", "")).get("session")
        row = db.execute("SELECT user, token FROM sessions WHERE id = ?", [cookie.value if cookie else ""]).fetchone()
        return row or ("", "")

    def enter(self, name: str, password: str) -> None:
        digest = hashlib.pbkdf2_hmac("sha256", password.encode(), name.encode(), 1000).hex()
        db.execute("INSERT OR IGNORE INTO users VALUES (?, ?)", [name, digest])
        if not db.execute("SELECT 1 FROM users WHERE name = ? AND digest = ?", [name, digest]).fetchone():
            self.answer(403, "wrong password")
            return
        session = secrets.token_hex(16)
        db.execute("INSERT INTO sessions VALUES (?, ?, ?)", [session, name, secrets.token_urlsafe(24)])
        self.answer(303, headers={"Location": f"http://{self.headers['Host']}/", "Set-Cookie": f"session={session}"})

    def do_GET(self) -> None:
        user, token = self.session()
        rows = db.execute("SELECT id, title, done FROM errands WHERE user = ? ORDER BY id", [user])
        items = [(DONE if done else OPEN).format(id=number, title=html.escape(title)) for number, title, done in rows]
        self.answer(200, ERRANDS % (token, "".join(items)) if user else ENTRANCE)

    def do_POST(self) -> None:
        fields = dict(parse_qsl(self.rfile.read(int(self.headers.get("Content-Length", 0))).decode()))
        user, token = self.session()
        match self.path.split("/")[1:]:
            case ["enter"] if "name" in fields and "password" in fields:
                self.enter(fields["name"], fields["password"])
            case _ if not user or self.headers["X-Token"] != token:
                self.answer(403, "log in first")
            case ["errands"] if "title" in fields:
                db.execute("INSERT INTO errands (user, title) VALUES (?, ?)", [user, fields["title"]])
                self.answer(201)
            case ["errands", number, "done"]:
                changed = db.execute("UPDATE errands SET done = 1 WHERE id = ? AND user = ?", [number, user])
                self.answer(200 if changed.rowcount else 404)
            case _:
                self.answer(400)


migrate()
host, port = sys.argv[2].split(":")
server = ThreadingHTTPServer((host, int(port)), Handler)
print(f"http://localhost:{server.server_port}", flush=True)
server.serve_forever()
