"""Notes that are only in memory, so only reads show them."""

import uuid
from http.server import ThreadingHTTPServer

from tasks import ID, OK, TITLE, Handler, taking

DESCRIPTION = {
    "openapi": "3.0.0",
    "paths": {"/notes": {"post": taking(TITLE)}, "/notes/{id}": {"parameters": ID, "get": OK}},
}
notes: dict[str, str] = {}


class Api(Handler):
    def do_GET(self) -> None:
        if self.path == "/openapi.json":
            return self.answer(200, DESCRIPTION)
        title = notes.get(self.path[7:])
        self.answer(200 if title else 404, {"title": title})

    def do_POST(self) -> None:
        key = str(uuid.uuid4())
        notes[key] = self.body()["title"]
        self.answer(201, {"id": key})


ThreadingHTTPServer(("", 8000), Api).serve_forever()
