"""An API that only creates and reads, and whose home page fails. Other methods get 501."""

import json
from http.server import BaseHTTPRequestHandler, HTTPServer

jobs: list[str] = []


class Api(BaseHTTPRequestHandler):
    def answer(self, status: int, body: object) -> None:
        self.send_response(status)
        self.end_headers()
        self.wfile.write(json.dumps(body).encode())

    def do_POST(self) -> None:
        jobs.append(json.loads(self.rfile.read(int(self.headers["Content-Length"])))["name"])
        self.answer(201, {"id": len(jobs) - 1, "name": jobs[-1]})

    def do_GET(self) -> None:
        number = self.path.removeprefix("/jobs/")
        if self.path == "/jobs":
            self.answer(200, [])
        elif number.isdigit() and int(number) < len(jobs):
            self.answer(200, {"id": int(number), "name": jobs[int(number)]})
        else:
            self.answer(500 if self.path == "/" else 404, {})


HTTPServer(("", 8000), Api).serve_forever()
