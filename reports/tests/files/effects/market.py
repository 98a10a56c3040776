"""Orders that a worker gives up and takes back if their payment fails (a saga). BUG lists the planted bugs."""

import json
import sys
import time
from collections.abc import Callable
from http.server import ThreadingHTTPServer
from typing import Any

from tasks import BUG, ID, OK, TITLE, WEIGHT, Handler, Receiver, redis, taking, tell

ADMIN = "Bearer " + b"hogwash@example.com".hex()
ORDER = """
if tonumber(redis.call('hget', 'item:' .. ARGV[1], 'stock')) < 1 then return 0 end
if ARGV[3] == 'check' and tonumber(redis.call('get', ARGV[2])) < 1000 then return 0 end
local id = redis.call('incr', 'last')
redis.call('hincrby', 'item:' .. ARGV[1], 'stock', -1)
redis.call('decrby', ARGV[2], 1000)
redis.call('hset', 'order:' .. id, 'item', ARGV[1], 'user', ARGV[2], 'state', 'pending')
redis.call('rpush', 'jobs', id)
return id"""
END = """
local state, item, user = unpack(redis.call('hmget', ARGV[1], 'state', 'item', 'user'))
if state ~= ARGV[2] then return 0 end
redis.call('hset', ARGV[1], 'state', ARGV[3])
redis.call('hincrby', 'item:' .. item, 'stock', ARGV[4])
redis.call('incrby', user, ARGV[5])
return 1"""
COPY = "return redis.call('hset', ARGV[1], 'title', redis.call('hget', ARGV[1], 'wanted'))"
LOGIN = {"type": "object", "properties": {"email": {"type": "string"}, "password": {"type": "string"}}}
ITEM = {"type": "object", "required": ["item_id"], "properties": {"item_id": {"type": "integer"}}}
NOTE = {"type": "object", "properties": {"title": {"type": "string"}, "text": {"type": "string"}}}
ADD_NOTE = """
if ARGV[3] == 'check' and tonumber(redis.call('get', ARGV[1]) or 0) >= 5 then return 0 end
local id = redis.call('incr', 'last')
redis.call('incr', ARGV[1])
redis.call('hset', 'note:' .. id, 'title', ARGV[2], 'text', '')
return id"""
DROP_NOTE = "if redis.call('del', ARGV[1]) == 1 or ARGV[3] == 'always' then redis.call('decr', ARGV[2]) end"
DESCRIPTION = {
    "openapi": "3.0.0",
    "components": {
        "securitySchemes": {"token": {"type": "http", "scheme": "bearer"}},
        "schemas": {"State": {"enum": ["pending", "paid", "cancelled", "failed"]}},
    },
    "paths": {
        "/register": {"post": taking(LOGIN)},
        "/login": {"post": taking(LOGIN)},
        "/logout": {"post": OK},
        "/me": {"get": {"security": [{"token": []}], **OK}},
        "/notes": {"post": taking(TITLE)},
        "/notes/{id}": {"parameters": ID, "get": OK, "patch": taking(NOTE), "delete": OK},
        "/items": {"post": taking(WEIGHT)},
        "/items/{id}": {"parameters": ID, "get": OK, "put": taking(TITLE)},
        "/credits": {"post": taking(WEIGHT)},
        "/orders": {"post": taking(ITEM)},
        "/orders/{id}/cancel": {"parameters": ID, "post": OK},
        "/orders/{id}": {"parameters": ID, "get": OK},
    },
}
sessions: set[str] = set()


def stored(key: str) -> dict[str, str]:
    fields = redis("hgetall", key)
    return dict(zip(fields[::2], fields[1::2], strict=True))


class Api(Handler):
    def key(self) -> str:
        _, kind, number = self.path.split("/")
        return f"{kind[:-1]}:{number}"

    def token(self) -> str:
        return self.headers.get("authorization", "")

    def do_PATCH(self) -> None:
        note = (stored(self.key()) if "whole-note" in BUG else {}) | self.body()
        redis("hset", self.key(), *(word for field in note.items() for word in field))
        self.answer(200, {})

    def do_DELETE(self) -> None:
        redis("eval", DROP_NOTE, 0, self.key(), "notes:" + self.token()[7:], "always" if "frees-twice" in BUG else "")
        self.answer(200, {})

    def do_GET(self) -> None:
        if self.path == "/openapi.json":
            return self.answer(200, DESCRIPTION)
        if self.path == "/me":
            is_kept = "kept-session" in BUG and self.token() in sessions
            if not is_kept and redis("get", "out:" + self.token()[7:]):
                return self.answer(401, {})
            sessions.add(self.token())
            return self.answer(200, {})
        found = stored(self.key()) if self.path.count("/") == 2 else {}
        self.answer(200 if found else 404, {name: found.get(name) for name in ("title", "text", "state")})

    def do_PUT(self) -> None:
        title = self.body()["title"]
        redis("hset", "item:" + self.path[7:], "wanted", title)
        redis("rpush", "titles", json.dumps(["item:" + self.path[7:], title]))
        self.answer(202, {})

    def do_POST(self) -> None:
        body, token = self.body(), self.token()
        user = "credit:" + token[7:]
        if self.path in ("/register", "/login"):
            return self.answer(200, {"token": body["email"].encode().hex()})
        if self.path == "/logout":
            sessions.discard(token)
            return self.answer(200, redis("set", "out:" + token[7:], 1))
        if self.path == "/notes":
            if int(redis("get", "notes:" + token[7:]) or 0) >= 5:
                return self.answer(409, {})
            check = "" if "overdraft" in BUG else "check"
            number = redis("eval", ADD_NOTE, 0, "notes:" + token[7:], body["title"], check)
            return self.answer(409 if number == "0" else 201, {"id": int(number)})
        if self.path == "/credits":
            return self.answer(200, {"credit": redis("incrby", user, body["weight"])})
        if self.path == "/items":
            if token != ADMIN:
                return self.answer(403, {})
            number = redis("incr", "last")
            redis("hset", "item:" + number, "stock", body["weight"])
            return self.answer(201, {"id": int(number)})
        if self.path == "/orders":
            if int(redis("get", user) or 0) < 1000:
                return self.answer(402, {})
            number = redis("eval", ORDER, 0, body["item_id"], user, "" if "overdraft" in BUG else "check")
            return self.answer(409 if number == "0" else 201, {"id": int(number), "state": "pending"})
        self.answer(cancel("order:" + self.path.split("/")[2], user), {})


def cancel(order: str, user: str) -> int:
    if redis("hget", order, "user") != user:
        return 404
    item = "item:" + redis("hget", order, "item")
    stock = int(redis("hget", item, "stock"))
    if redis("eval", END, 0, order, "paid", "cancelled", int("locks-only-order" not in BUG), 1000) == "0":
        return 409
    if "locks-only-order" in BUG:
        redis("hset", item, "stock", stock + 1)
    return 200


def pay() -> None:
    if number := redis("lindex", "jobs", 0):
        order = "order:" + number
        if not redis("get", "doubt:" + number):
            try:
                tell("/charges", {"order": int(number)}, number)
            except OSError:
                redis("set", "doubt:" + number, 1, "ex", 600)
            else:
                redis("eval", END, 0, order, "pending", "paid", 0, 0)
        if redis("hget", order, "state") == "pending":
            if "keeps-money" not in BUG:
                tell("/refunds", {"order": int(number)}, number)
            redis("eval", END, 0, order, "pending", "failed", 1, 1000)
        redis("lrem", "jobs", 1, number)


def rename() -> None:
    if job := redis("lpop", "titles"):
        item, title = json.loads(job)
        redis(*(("hset", item, "title", title) if "old-title" in BUG else ("eval", COPY, 0, item)))


def work(job: Callable[[], Any]) -> None:
    while True:
        try:
            job()
        except OSError:
            time.sleep(0.5)
        time.sleep(0.5)


if sys.argv[1] in ("pay", "rename"):
    work(pay if sys.argv[1] == "pay" else rename)
ThreadingHTTPServer(("", 8000), Api if sys.argv[1] == "api" else Receiver).serve_forever()
