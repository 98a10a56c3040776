"""Baskets of several items, each of which has a lock. BUG lists the planted bugs."""

import time
from http.server import ThreadingHTTPServer

from tasks import BUG, WEIGHT, Handler, redis, taking

LINE = {
    "type": "object",
    "required": ["item_id", "count"],
    "properties": {"item_id": {"type": "integer"}, "count": {"type": "integer", "minimum": 1}},
}
BASKET = {"type": "object", "required": ["lines"], "properties": {"lines": {"type": "array", "items": LINE}}}
DESCRIPTION = {
    "openapi": "3.0.0",
    "paths": {"/items": {"post": taking(WEIGHT)}, "/baskets": {"post": taking(BASKET)}},
}
BUY = """
for at = 2, #ARGV, 2 do
  if tonumber(redis.call('hget', ARGV[at], 'stock')) < tonumber(ARGV[at + 1]) then return 0 end
  if ARGV[1] == 'early' then redis.call('hincrby', ARGV[at], 'stock', -ARGV[at + 1]) end
end
for at = 2, ARGV[1] == 'early' and 0 or #ARGV, 2 do redis.call('hincrby', ARGV[at], 'stock', -ARGV[at + 1]) end
for at = 2, #ARGV, 2 do redis.call('hset', 'sold:' .. ARGV[at], 'ever', 'yes') end
local id = redis.call('incr', 'last')
redis.call('hset', 'basket:' .. id, 'lines', (#ARGV - 1) / 2)
return id"""


def lock(item: int) -> bool:
    for _ in range(20):
        if redis("set", f"lock:{item}", 1, "nx", "ex", 10):
            return True
        time.sleep(0.05)
    return False


def buy(counts: dict[int, int]) -> tuple[int, int]:
    locked = []
    try:
        for item in counts if "any-order" in BUG else sorted(counts):
            if not lock(item):
                return 503, 0
            locked.append(item)
        lines = [word for item, count in counts.items() for word in (f"item:{item}", count)]
        number = int(redis("eval", BUY, 0, "early" if "takes-early" in BUG else "", *lines))
        return 201 if number else 409, number
    finally:
        for item in locked:
            redis("del", f"lock:{item}")


class Api(Handler):
    def do_GET(self) -> None:
        self.answer(200 if self.path == "/openapi.json" else 404, DESCRIPTION)

    def do_POST(self) -> None:
        body = self.body()
        if self.path == "/items":
            status, number = 201, int(redis("incr", "last"))
            redis("hset", f"item:{number}", "stock", body["weight"])
        else:
            status, number = buy({line["item_id"]: line["count"] for line in body["lines"]})
        self.answer(status, {"id": number})


ThreadingHTTPServer(("", 8000), Api).serve_forever()
