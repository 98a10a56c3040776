"""A help desk, whose worker reports each case that is sent. BUG lists the planted bugs."""

import sys
import time
from http.server import ThreadingHTTPServer

from tasks import BUG, Handler, Receiver, redis, tell

# A case is escalated with this many calls.
URGENT = 15


def call(case: str) -> None:
    if "counts-first" in BUG:
        count = int(redis("hget", case, "calls") or 0) + 1
        redis("hincrby", case, "calls", 1)
    else:
        count = int(redis("hincrby", case, "calls", 1))
    redis("hset", f"call:{redis('incr', 'last-call')}", "by", "phone")
    if count == URGENT:
        redis("hset", case, "state", "urgent")


def draw() -> str:
    number = redis("hincrby", "tickets", "last", 1)
    return str(redis("hget", "tickets", "last") if "reads-number" in BUG else number)


class Api(Handler):
    def do_GET(self) -> None:
        self.answer(200, {})

    def do_POST(self) -> None:
        body, (_, kind, *rest) = self.body(), self.path.split("/")
        case = "case:" + rest[0] if rest else ""
        if kind == "tickets":
            return self.answer(200, {"ticket": draw()})
        if kind == "events":
            if "takes-again" in BUG or redis("set", "seen:" + body["id"], 1, "nx", "ex", 600):
                redis("hset", f"payment:{redis('incr', 'last-payment')}", "cents", body["cents"])
        elif not rest:
            number = redis("incr", "last-case")
            redis("hset", f"case:{number}", "title", body["title"], "state", "open")
            return self.answer(201, {"id": int(number)})
        elif rest[1] == "title":
            redis("hset", case, "title", body["title"])
        elif rest[1] == "calls":
            call(case)
        else:
            redis("rpush", "jobs", case)
        self.answer(200, {})


def work() -> None:
    while True:
        if not (job := redis("blpop", "jobs", 1)):
            continue
        case = job[1]
        title = redis("hget", case, "title")
        if not redis("hget", case, "sent") if "checks-first" in BUG else redis("hsetnx", case, "sent", "now") == "1":
            tell("/reports", {"case": case}, "")
            redis("hset", case, "sent", "yes", *(["title", title] if "saves-all" in BUG else []))
            continue
        time.sleep(0.1)
        if redis("hget", case, "sent") == "now":
            # The other worker is slow. What a retry keeps until it is due is no damage.
            redis("hset", case, "retry", "due")
            time.sleep(6)
            redis("hdel", case, "retry")


if __name__ == "__main__":
    if sys.argv[1] == "worker":
        work()
    ThreadingHTTPServer(("", 8000), Api if sys.argv[1] == "api" else Receiver).serve_forever()
