"""Notes in memory, with one Redis for their jobs and their cache. BUG plants one bug."""

import sys
from contextlib import suppress
from http.server import ThreadingHTTPServer

from tasks import BUG, ID, OK, TITLE, Handler, redis, taking

DESCRIPTION = {
    "openapi": "3.0.0",
    "paths": {
        "/notes": {"post": taking(TITLE)},
        "/notes/{id}": {"parameters": ID, "get": OK},
        "/notes/{id}/length": {"parameters": ID, "get": OK},
    },
}
notes: dict[str, str] = {}


class Api(Handler):
    def do_GET(self) -> None:
        if self.path == "/openapi.json":
            return self.answer(200, DESCRIPTION)
        _, _, number, view, *_ = f"{self.path}//".split("/")
        if number not in notes:
            return self.answer(404, {})
        try:
            if BUG == "sessions":
                redis("get", "session")
            if view:
                return self.answer(200, {"length": len(notes[number])})
            redis("set", "cached:" + number, notes[number], "ex", 3600)
        except OSError:
            if BUG:
                return self.answer(404, {})
        self.answer(200, {"id": int(number), "title": notes[number]})

    def do_POST(self) -> None:
        title, number = self.body()["title"], redis("incr", "last")
        notes[number] = title
        redis("rpush", "jobs", number)
        self.answer(201, {"id": int(number), "title": title})


while sys.argv[1] == "worker":
    with suppress(OSError):
        if job := redis("blpop", "jobs", 1):
            redis("hset", "note:" + job[1], "state", "indexed")
ThreadingHTTPServer(("", 8000), Api).serve_forever()
