"""An adapter for Redis with all operations. `OFFERS` selects some, and `BUG` names one that is wrong."""

import json
import os
import socket
import sys
import time
from collections.abc import Callable
from typing import Any, NoReturn

BUG = os.environ.get("BUG", "")
SWAP = "if (redis.call('GET', KEYS[1]) or '') == ARGV[1] then redis.call('SET', KEYS[1], ARGV[2]) return 1 end return 0"
UNLOCK = "if redis.call('GET', KEYS[1]) == ARGV[1] then redis.call('DEL', KEYS[1]) end"


class Redis:
    def __init__(self, host: str, port: int) -> None:
        self.file = socket.create_connection((host, port), 3).makefile("rwb")

    def __call__(self, *words: object) -> Any:
        parts = [f"*{len(words)}", *(f"${len(str(word))}\r\n{word}" for word in words), ""]
        self.file.write("\r\n".join(parts).encode())
        self.file.flush()
        return self.reply()

    def reply(self) -> Any:
        line = self.file.readline().decode().strip()
        if not line:
            raise ConnectionError("closed")
        kind, rest = line[0], line[1:]
        if kind == "-":
            raise ValueError(rest)
        if kind == "*":
            return [self.reply() for _ in range(int(rest))]
        if kind == "$":
            return None if rest == "-1" else self.file.read(int(rest) + 2)[:-2].decode()
        return int(rest) if kind == ":" else rest


def slowly(found: Any) -> Any:
    time.sleep(0.1)
    return found


def add_with_retry(db: Redis, request: Any) -> Any:
    if db("SETNX", "retried", 1):
        db("INCRBY", request["key"], request["amount"])
        time.sleep(4)
    return db("INCRBY", request["key"], request["amount"])


def transact(db: Redis, steps: list[list[Any]]) -> list[list[Any]]:
    commands = [("LRANGE", key, 0, -1) if kind == "r" else ("RPUSH", key, new) for kind, key, new in steps]
    if BUG == "transact":
        results = [slowly(db(*command)) for command in commands]
    else:
        results = [db(*command) for command in [("MULTI",), *commands, ("EXEC",)]][-1]
    return [[s[0], s[1], list(map(int, r)) if s[0] == "r" else s[2]] for s, r in zip(steps, results, strict=True)]


def has_restarted(db: Redis) -> bool:
    run = db("INFO", "server").split("run_id:")[1].split()[0]
    return db("ROLE")[0] == "master" and db("SET", "first-run", run, "NX", "GET") not in (None, run)


def fail_once_written(db: Redis, request: Any) -> Any:
    RIGHT[request["op"]](db, request)
    return refuse() if db("INCR", "writes") % 5 == 0 else None


def late(db: Redis, request: Any) -> Any:
    """An ordinary read gives the result that it had the last time."""
    found = RIGHT[request["op"]](db, request)
    before = db("SET", "cached-" + request["key"], json.dumps(found), "GET")
    return json.loads(before) if before and not request["local"] else found


def add_and_replay(db: Redis, request: Any) -> Any:
    """The first addition after a restart repeats the last one of each counter."""
    if has_restarted(db) and db("SETNX", "replayed", 1):
        for key in db("HKEYS", "last"):
            db("INCRBY", key, db("HGET", "last", key))
    db("HSET", "last", request["key"], request["amount"])
    return RIGHT["add"](db, request)


def is_calm() -> bool:
    return os.path.exists("/run/hogwash/faults-over")


def flush_backwards(db: Redis, request: Any) -> Any:
    move = "while redis.call('LMOVE', KEYS[2], KEYS[1], 'RIGHT', 'RIGHT') do end"
    db("EVAL", move, 2, request["key"], "new-" + request["key"])
    return RIGHT["read"](db, request)


def refuse() -> NoReturn:
    raise ValueError("no more")


Operations = dict[str, Callable[[Redis, Any], object]]
RIGHT: Operations = {
    "put": lambda db, r: db("SET", r["key"], r["value"]),
    "get": lambda db, r: db("GET", r["key"]),
    "delete": lambda db, r: db("DEL", r["key"]),
    "cas": lambda db, r: db("EVAL", SWAP, 1, r["key"], r["expected"] or "", r["value"]) == 1,
    "add": lambda db, r: db("INCRBY", r["key"], r["amount"]),
    "count": lambda db, r: int(db("GET", r["key"]) or 0),
    "insert": lambda db, r: db("SADD", r["key"], r["value"]),
    "members": lambda db, r: db("SMEMBERS", r["key"]),
    "append": lambda db, r: db("RPUSH", r["key"], r["value"]),
    "read": lambda db, r: db("LRANGE", r["key"], 0, -1),
    "lock": lambda db, r: db("SET", r["key"], r["owner"], "NX", "PX", r["ms"]) == "OK",
    "unlock": lambda db, r: db("EVAL", UNLOCK, 1, r["key"], r["owner"]),
    "transact": lambda db, r: transact(db, r["steps"]),
    "leads": lambda db, _: db("ROLE")[0] == "master",
}
WRONG: Operations = {
    "put": lambda db, r: db("SETNX", r["key"], r["value"]),
    "cas": lambda db, r: slowly(db("GET", r["key"])) == r["expected"] and db("SET", r["key"], r["value"]) == "OK",
    "add": lambda db, r: db("SET", r["key"], int(slowly(db("GET", r["key"])) or 0) + r["amount"]),
    "insert": lambda db, r: db("SADD", r["key"], r["value"]) and db("SCARD", r["key"]) > 4 and db("SPOP", r["key"]),
    "append": lambda db, r: [db("RPUSH", r["key"], r["value"]) for _ in range(2)],
    "lock": lambda db, r: not slowly(db("EXISTS", r["key"])) and db("SET", r["key"], r["owner"]) == "OK",
    "unlock": lambda db, r: db("DEL", r["key"]),
    "leads": lambda _db, _r: False,
    "count": lambda db, r: db("GET", r["key"]),
    "add:retry": add_with_retry,
    "add:restart": lambda db, r: refuse() if has_restarted(db) else RIGHT["add"](db, r),
    "cas:restart": lambda db, r: not has_restarted(db) and RIGHT["cas"](db, r),
    "lock:restart": lambda db, r: not has_restarted(db) and RIGHT["lock"](db, r),
    "delete:restart": lambda db, r: refuse() if has_restarted(db) else RIGHT["delete"](db, r),
    "lock:short": lambda db, r: RIGHT["lock"](db, r | {"ms": r["ms"] * 4 // 5}),
    "count:local": lambda db, r: int(db("GET", r["key"]) or 0) - (r["local"] and db("ROLE")[0] != "master"),
    "add:replay:restart": add_and_replay,
    "unlock:idle": lambda _db, _r: None,
    "put:failed": fail_once_written,
    "insert:failed": fail_once_written,
    "count:late": late,
    "members:late": late,
    "read:late": late,
    "read:page": lambda db, r: db("LRANGE", r["key"], 0, -1 if r["local"] else 2),
    "members:twice": lambda db, r: 2 * db("SMEMBERS", r["key"]),
    "append:backwards": lambda db, r: db("RPUSH", "new-" + r["key"], r["value"]),
    "cas:weak": lambda db, r: db("INCR", "swaps") % 3 > 0 and RIGHT["cas"](db, r),
    "lock:endless": lambda db, r: db("SET", r["key"], r["owner"], "NX") == "OK",
    "get:follower": lambda db, r: db("GET", r["key"]) if db("ROLE")[0] == "master" else refuse(),
    "get:after": lambda db, r: refuse() if db("ROLE")[0] != "master" and is_calm() else db("GET", r["key"]),
    "put:short": lambda db, r: db("SET", r["key"], r["value"][:255]),
    "get": lambda db, r: print("reading", flush=True),
    "delete": lambda db, r: r["name"],
}

operations = RIGHT | {name.partition(":")[0]: wrong for name, wrong in WRONG.items() if name == BUG}
if BUG == "append:backwards":
    operations["read"] = flush_backwards
db = None
for line in sys.stdin:
    request = json.loads(line)
    try:
        if request["op"] == "open":
            address = request["host"], request["port"]
            print("opens", request["host"], file=sys.stderr, flush=True)
            answer: object = {"ok": os.environ.get("OFFERS", "").split() or list(RIGHT)}
        else:
            db = db or Redis(*address)
            time.sleep(float(os.environ.get("DELAY", "0")))
            if BUG.endswith(":restart"):
                has_restarted(db)  # The first call notes the first run.
            answer = {"ok": operations[request["op"]](db, request)}
    except ValueError as error:
        answer, db = {"failed": str(error)}, None
    except OSError as error:
        answer, db = {"unknown" if db or "DOUBTS" in os.environ else "failed": str(error)}, None
    print(json.dumps(answer), flush=True)
