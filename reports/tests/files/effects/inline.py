"""Tasks whose jobs go through a broker to a thread of the same service."""

import threading
import time
from http.server import ThreadingHTTPServer

from tasks import ADD, DESCRIPTION, Api, redis


class Inline(Api):
    def do_POST(self) -> None:
        number = redis("eval", ADD, 0, self.body()["title"], "")
        redis("rpush", "jobs", number, host="broker")
        self.answer(201, {"id": int(number)})


def work() -> None:
    while True:
        try:
            if job := redis("blpop", "jobs", 1, host="broker"):
                redis("hset", "task:" + job[1], "state", "done")
        except OSError:
            time.sleep(0.1)


DESCRIPTION["paths"] = {"/tasks": DESCRIPTION["paths"]["/tasks"]}
threading.Thread(target=work, daemon=True).start()
ThreadingHTTPServer(("", 8000), Inline).serve_forever()
