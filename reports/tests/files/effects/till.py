"""Guests fill a basket and pay, and a worker prints their receipts. BUG lists the planted bugs."""

import os
import sys
import time
from http.server import ThreadingHTTPServer

from tasks import BUG, Handler, redis

REMEMBERED_S = 1e9 if "never-forgets" in BUG else 300
PRINT = "redis.call('hdel', 'waiting', ARGV[1]) redis.call('hset', 'printed', ARGV[1], 'yes') return 1"
# The time at which each guest has paid.
paid: dict[str, float] = {}


def pay(guest: str) -> int:
    if time.monotonic() < paid.get(guest, -1e9) + REMEMBERED_S or redis("hdel", "guest:" + guest, "count") != "1":
        return 409
    if "lost-update" in BUG:
        redis("hset", "stock", "sold", int(redis("hget", "stock", "sold") or 0) + 1)
    else:
        redis("hincrby", "stock", "sold", 1)
    paid[guest] = time.monotonic()
    return 200


def add_entry(book: str) -> int:
    """Its number is the next of all books."""
    while not redis("set", "lock:" + book, 1, "nx", "ex", 10):
        time.sleep(0.05)
    if "locks-only-book" in BUG:
        number = int(redis("hget", "numbers", "last") or 0) + 1
        redis("hset", "numbers", "last", number)
    else:
        number = int(redis("hincrby", "numbers", "last", 1))
    redis("hset", "book:" + book, "latest", number)
    redis("del", "lock:" + book)
    return 200


class Api(Handler):
    def do_GET(self) -> None:
        receipt = self.path.removeprefix("/receipts/")
        places = ["printed", "waiting"] if "torn" in BUG else ["waiting", "printed"]
        place = next((place for place in places if redis("hget", place, receipt)), None)
        self.answer(200 if place else 404, {"is": place})

    def do_POST(self) -> None:
        guest, new = self.headers.get("Cookie", "").removeprefix("guest="), os.urandom(8).hex()
        match self.path.split("/")[1:]:
            case ["guests"]:
                redis("hset", "guest:" + new, "kind", "guest")
                self.answer(201, {"token": new})
            case ["basket"]:
                redis("hset", "guest:" + guest, "count", 1)
                self.answer(200, {})
            case ["pay"]:
                self.answer(pay(guest), {})
            case ["receipts"]:
                redis("hset", "waiting", new, "yes")
                redis("rpush", "jobs", new)
                self.answer(202, {"id": new})
            case ["books"]:
                redis("hset", "book:" + new, "latest", 0)
                self.answer(201, {"id": new})
            case ["books", book, "entries"]:
                self.answer(add_entry(book), {"title": self.body()["title"]})


while sys.argv[1] == "worker":
    if job := redis("blpop", "jobs", 1):
        redis("eval", PRINT, 0, job[1])
ThreadingHTTPServer(("", 8000), Api).serve_forever()
