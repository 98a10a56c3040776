"""Keeps its only owner in a journal that stays open. So its one write can't be repeated."""

import json
import os
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path


class Handler(BaseHTTPRequestHandler):
    def answer(self, status: int, value: object) -> None:
        text = json.dumps(value).encode()
        self.send_response(status)
        self.send_header("content-type", "application/json")
        self.send_header("content-length", str(len(text)))
        self.end_headers()
        self.wfile.write(text)

    def do_GET(self) -> None:
        self.answer(200, owners)

    def do_POST(self) -> None:
        owner = json.loads(self.rfile.read(int(self.headers["content-length"])))
        if owners:
            self.answer(409, {"error": "the owner exists"})
            return
        print(json.dumps(owner), file=journal, flush=True)
        os.fsync(journal.fileno())
        owners.append(owner)
        self.answer(201, owner)


with Path("/data/owners.log").open("a+") as journal:
    journal.seek(0)
    owners = [json.loads(line) for line in journal]
    HTTPServer(("", 8000), Handler).serve_forever()
