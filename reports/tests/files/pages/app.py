"""A page whose version is the time of its file. All requests have one path."""

import json
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

PAGE = Path("/data/page.txt")


class Handler(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        self.send_response(200 if self.path == "/index" else 400)
        self.end_headers()

    def do_POST(self) -> None:
        sent = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        is_current = "action=edit" not in self.path or sent["version"] == PAGE.stat().st_mtime_ns // 10**9
        if is_current:
            PAGE.write_text(sent["text"])
        body = json.dumps({"version": PAGE.stat().st_mtime_ns // 10**9}).encode()
        self.send_response(200 if is_current else 409)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


HTTPServer(("", 8000), Handler).serve_forever()
