"""Tasks whose jobs go through a broker to a thread of the same service. FORM says how a task is stored."""

import json
import os
import socket
import threading
import time
from http.server import ThreadingHTTPServer

from tasks import ADD, DESCRIPTION, Api, redis, reply

FORM = os.environ.get("FORM", "script")


def store(number: str, state: str) -> None:
    if FORM in ("script", "hash"):
        redis("hset", "task:" + number, "state", state)
    else:
        redis("set", "task:" + number, json.dumps({"id": number, "state": state}) if FORM == "json" else state)


def store_twice(number: str) -> None:
    with socket.create_connection(("redis", 6379), timeout=2) as link:
        link.sendall(f"MULTI\r\nHSET task:{number} state new\r\nEXEC\r\n".encode())
        lines = link.makefile("rb")
        for _ in range(3):
            reply(lines)
    redis("hset", "task:" + number, "state", "open")


class Inline(Api):
    def do_POST(self) -> None:
        title = self.body()["title"]
        if FORM == "twice":
            number = redis("incr", "last")
            store_twice(number)
            return self.answer(201, {"id": int(number)})
        if FORM == "script":
            number = redis("eval", ADD, 0, title, "")
        else:
            number = redis("incr", "last")
            store(number, "open")
        redis("rpush", "jobs", number, host="broker")
        self.answer(201, {"id": int(number)})


def work() -> None:
    while True:
        try:
            if job := redis("blpop", "jobs", 1, host="broker"):
                store(job[1], "done")
        except OSError:
            time.sleep(0.1)


DESCRIPTION["paths"] = {"/tasks": DESCRIPTION["paths"]["/tasks"]}
threading.Thread(target=work, daemon=True).start()
ThreadingHTTPServer(("", 8000), Inline).serve_forever()
