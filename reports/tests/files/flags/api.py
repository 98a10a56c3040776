"""Flags that depend on others. Each check lacks its lock: a language model planted that write skew."""

import json
import subprocess
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer


def sql(statement: str) -> str:
    return subprocess.check_output(["psql", "postgres://postgres@db", "-XAtc", statement], text=True)


def change(path: list[str], body: dict[str, str]) -> str | None:
    """The statement of a request, unless it is refused."""
    match path:
        case ["flags"]:
            return f"insert into flags values ('{body['name']}')"
        case ["flags", name, "parents"]:
            is_alive = sql(f"select 1 from flags where name = '{body['parent']}' and not is_archived")
            if is_alive and not sql(f"select 1 from links where child = '{body['parent']}'"):
                return f"insert into links values ('{name}', '{body['parent']}') on conflict do nothing"
        case ["flags", name, "unlink"]:
            return f"delete from links where child = '{name}'"
        case ["flags", name, "archive"] if not sql(f"select 1 from links where parent = '{name}'"):
            return f"update flags set is_archived = true where name = '{name}'"
    return None


class Handler(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers["content-length"]))
        statement = change(self.path.split("/")[1:], json.loads(body))
        self.send_response(200 if statement and sql(statement) else 403)
        self.end_headers()
        self.wfile.write(body)


ThreadingHTTPServer(("", 8000), Handler).serve_forever()
