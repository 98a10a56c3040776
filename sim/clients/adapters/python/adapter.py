"""An adapter for Redis: a request on each line of the input, and its answer on a line of the output."""

import json
import sys

import redis

OPERATIONS = {
    "put": lambda db, r: db.set(r["key"], r["value"]),
    "get": lambda db, r: db.get(r["key"]),
    "add": lambda db, r: db.incrby(r["key"], r["amount"]),
    "count": lambda db, r: int(db.get(r["key"]) or 0),
    "append": lambda db, r: db.rpush(r["key"], r["value"]),
    "read": lambda db, r: db.lrange(r["key"], 0, -1),
}

for line in sys.stdin:
    request = json.loads(line)
    try:
        if request["op"] == "open":
            db = redis.Redis(request["host"], request["port"], decode_responses=True, retry=None)
            answer: object = {"ok": list(OPERATIONS)}
        else:
            answer = {"ok": OPERATIONS[request["op"]](db, request)}
    except redis.ResponseError as error:  # The server has said no.
        answer = {"failed": str(error)}
    except redis.RedisError as error:  # The request may have had its effect.
        answer = {"unknown": str(error)}
    print(json.dumps(answer), flush=True)
