"""Wallets with a welcome credit, and holds that expire. BUG lists the planted bugs."""

import sys
import time
from contextlib import suppress
from http.server import ThreadingHTTPServer
from typing import Any

from tasks import BUG, ID, OK, Handler, redis, taking


def fields(**types: str) -> object:
    properties = {name: {"type": kind} for name, kind in types.items()}
    return taking({"type": "object", "required": list(types), "properties": properties})


KEY = {"name": "Idempotency-Key", "in": "header", "required": True, "schema": {"type": "string"}}
NAMES = taking({"type": "object", "properties": {"owner": {"type": "string"}, "label": {"type": "string"}}})
DESCRIPTION = {
    "openapi": "3.0.0",
    "paths": {
        "/wallets": {"parameters": [KEY], "post": OK},
        "/wallets/{id}": {"parameters": ID, "get": OK, "patch": NAMES},
        "/wallets/{id}/note": {"parameters": ID, "put": fields(note="string", version="integer")},
        "/wallets/{id}/holds": {"parameters": ID, "post": fields(amount="integer", ttl="integer")},
        "/holds/{id}/capture": {"parameters": ID, "post": OK},
        "/transfers": {"post": fields(from_wallet_id="integer", to_wallet_id="integer", amount="integer")},
    },
}
OPEN = """
local id = redis.call('incr', 'last')
redis.call('hset', 'wallet:' .. id, 'balance', 1000, 'expiries', 0, 'owner', '', 'label', '')
return redis.call('set', ARGV[1], id, 'ex', 86400)"""
NOTE = """
if ARGV[4] == 'check' and (redis.call('hget', ARGV[1], 'version') or '1') ~= ARGV[3] then return 0 end
redis.call('hset', ARGV[1], 'note', ARGV[2], 'version', ARGV[3] + 1)
return 1"""
HOLD = """
if ARGV[5] == 'check' and tonumber(redis.call('hget', ARGV[2], 'balance')) < tonumber(ARGV[3]) then return 0 end
redis.call('hincrby', ARGV[2], 'balance', -ARGV[3])
redis.call('hset', ARGV[1], 'wallet', ARGV[2], 'amount', ARGV[3], 'status', 'open')
return redis.call('zadd', 'due', ARGV[4], ARGV[1])"""
END = """
if ARGV[3] == 'check' and redis.call('hget', ARGV[1], 'status') ~= 'open' then return 0 end
local hold = redis.call('hmget', ARGV[1], 'wallet', 'amount')
redis.call('hset', ARGV[1], 'status', ARGV[2])
redis.call('zrem', 'due', ARGV[1])
if ARGV[2] == 'expired' then redis.call('hincrby', hold[1], 'expiries', 1) end
if ARGV[4] == 'refund' then redis.call('hincrby', hold[1], 'balance', hold[2]) end
return 1"""
MOVE = """
if tonumber(redis.call('hget', ARGV[1], 'balance')) < tonumber(ARGV[3]) then return 0 end
redis.call('hincrby', ARGV[1], 'balance', -ARGV[3])
redis.call('hset', 'transfer:' .. redis.call('incr', 'last'), 'amount', ARGV[3])
return redis.call('hincrby', ARGV[2], 'balance', ARGV[3])"""


def check(bug: str) -> str:
    return "" if bug in BUG else "check"


def lock(wallet: str) -> bool:
    for _ in range(20):
        if redis("set", "lock:" + wallet, 1, "nx", "ex", 10):
            return True
        time.sleep(0.05)
    return False


def transfer(body: Any) -> int:
    wallets, locked = [f"wallet:{body[side + '_wallet_id']}" for side in ("from", "to")], []
    try:
        for wallet in wallets if "any-order" in BUG else sorted(wallets):
            if not lock(wallet):
                return 503
            locked.append(wallet)
        return 409 if redis("eval", MOVE, 0, *wallets, body["amount"]) == "0" else 201
    finally:
        for wallet in locked:
            redis("del", "lock:" + wallet)


def hold(number: str, wallet: str, body: Any) -> bool:
    if int(redis("hget", wallet, "balance")) < body["amount"]:
        return False
    due = time.time() + body["ttl"]
    return bool(int(redis("eval", HOLD, 0, "hold:" + number, wallet, body["amount"], due, check("overdraft"))))


class Api(Handler):
    def wallet(self) -> str:
        return "wallet:" + self.path.split("/")[2]

    def names(self) -> dict[str, str]:
        return dict(zip(["owner", "label"], redis("hmget", self.wallet(), "owner", "label"), strict=True))

    def do_GET(self) -> None:
        if self.path.startswith("/wallets/"):
            return self.answer(200, self.names())
        self.answer(200 if self.path == "/openapi.json" else 404, DESCRIPTION)

    def do_PATCH(self) -> None:
        # As a rate limit does, it writes before it reads.
        redis("set", "seen", 1, "ex", 60)
        names = (self.names() if "write-back" in BUG else {}) | self.body()
        redis("hset", self.wallet(), *[word for pair in names.items() for word in pair])
        self.answer(200, self.names())

    def do_PUT(self) -> None:
        body = self.body()
        if int(redis("hget", self.wallet(), "version") or 1) != body["version"]:
            return self.answer(409, {})
        is_done = int(redis("eval", NOTE, 0, self.wallet(), body["note"], body["version"], check("blind-update")))
        self.answer(200 if is_done else 409, {})

    def do_POST(self) -> None:
        if self.path == "/transfers":
            return self.answer(transfer(self.body()), {})
        if self.path.endswith("/capture"):
            is_done = int(redis("eval", END, 0, "hold:" + self.path.split("/")[2], "captured", "check"))
            return self.answer(200 if is_done else 409, {})
        if self.path == "/wallets":
            return self.open_wallet("key:" + self.headers["Idempotency-Key"])
        number = redis("incr", "last")
        self.answer(201 if hold(number, self.wallet(), self.body()) else 409, {"id": int(number)})

    def open_wallet(self, key: str) -> None:
        if redis("set", key, "", "nx", "ex", 86400 if "stuck-key" in BUG else 20):
            redis("eval", OPEN, 0, key)
        number = redis("get", key)
        self.answer(*((201, {"id": int(number)}) if number else (409, {"error": "in_progress"})))


while sys.argv[1] == "worker":
    time.sleep(1)
    with suppress(OSError):
        for key in redis("zrangebyscore", "due", 0, time.time()):
            if "two-steps" not in BUG:
                redis("eval", END, 0, key, "expired", check("unclaimed"), "refund")
            elif int(redis("eval", END, 0, key, "expired", "check")):
                redis("hincrby", redis("hget", key, "wallet"), "balance", redis("hget", key, "amount"))
ThreadingHTTPServer(("", 8000), Api).serve_forever()
