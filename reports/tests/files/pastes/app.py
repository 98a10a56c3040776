"""Keeps each paste in a file with a random name."""

import secrets
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path


class Handler(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        self.send_response(200 if Path(f"/data{self.path}").exists() else 404)
        self.end_headers()

    def do_POST(self) -> None:
        name = secrets.token_hex(8)
        Path("/data", name).write_text("green tea")
        self.send_response(200)
        self.end_headers()
        self.wfile.write(name.encode())


HTTPServer(("", 8000), Handler).serve_forever()
