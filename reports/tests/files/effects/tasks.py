"""Tasks in Redis, and a worker that reports each to another service. BUG plants one bug."""

import json
import os
import socket
import sys
import time
import urllib.request
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any, BinaryIO

BUG = os.environ.get("BUG", "")
ADD = """
local id = redis.call('incr', 'last')
redis.call('hset', 'task:' .. id, 'title', ARGV[1], 'state', 'open', 'votes', 0, 'weight', 1)
if ARGV[2] == 'queue' then redis.call('rpush', 'jobs', id) end
return id"""
VOTE = """
if ARGV[2] ~= '' and not redis.call('set', ARGV[2], 1, 'nx', 'ex', 600) then return 0 end
return redis.call('hincrby', ARGV[1], 'votes', 1)"""
TITLE = {"type": "object", "required": ["title"], "properties": {"title": {"type": "string", "maxLength": 60}}}
WEIGHT = {"type": "object", "required": ["weight"], "properties": {"weight": {"type": "integer", "minimum": 1}}}
ID = [{"name": "id", "in": "path", "required": True, "schema": {"type": "integer"}}]
OK = {"responses": {"200": {"description": "ok"}}}


def taking(schema: object) -> object:
    return {"requestBody": {"content": {"application/json": {"schema": schema}}}, **OK}


DESCRIPTION: dict[str, Any] = {
    "openapi": "3.0.0",
    "paths": {
        "/tasks": {"post": taking(TITLE)},
        "/tasks/{id}": {"parameters": ID, "get": OK, "put": taking(WEIGHT)},
        "/tasks/{id}/vote": {"parameters": ID, "post": OK},
        "/tasks/{id}/remind": {"parameters": ID, "post": taking(TITLE)},
    },
}
if BUG == "blind-retry":
    KEY = {"name": "Idempotency-Key", "in": "header", "schema": {"type": "string"}}
    DESCRIPTION["paths"]["/tasks/{id}/vote"]["parameters"] = [*ID, KEY]
    DESCRIPTION["paths"]["/tasks/{id}/close"] = {"parameters": ID, "post": OK}
if BUG == "last-one":
    LOGIN = {"type": "object", "properties": {"email": {"type": "string"}, "password": {"type": "string"}}}
    DESCRIPTION["components"] = {"securitySchemes": {"token": {"type": "http", "scheme": "bearer"}}}
    DESCRIPTION["paths"] = {
        "/register": {"post": taking(LOGIN)},
        "/login": {"post": taking(LOGIN)},
        "/tasks": {"post": taking(TITLE)},
        "/tasks/{id}/take": {"parameters": ID, "post": OK},
        "/credits": {"post": taking(WEIGHT)},
    }
weights: dict[str, int] = {}
titles: dict[str, str] = {}
kept: dict[str, dict[str, Any]] = {}


def redis(*words: object, host: str = "redis") -> Any:
    parts = [str(word).encode() for word in words]
    with socket.create_connection((host, 6379), timeout=2) as link:
        link.sendall(b"*%d\r\n" % len(parts) + b"".join(b"$%d\r\n%s\r\n" % (len(part), part) for part in parts))
        return reply(link.makefile("rb"))


def reply(lines: BinaryIO) -> Any:
    line = lines.readline().strip()
    if not line or line.startswith(b"-"):
        raise OSError(line)
    if line.startswith(b"*"):
        return [reply(lines) for _ in range(int(line[1:]))]
    if line.startswith(b"$"):
        return None if line == b"$-1" else lines.read(int(line[1:]) + 2)[:-2].decode()
    return line[1:].decode()


def retried(*words: object) -> Any:
    try:
        return redis(*words)
    except OSError:
        return redis(*words)


def tell(path: str, value: object, key: str) -> None:
    headers = {"Idempotency-Key": key.encode().hex()} if key else {}
    request = urllib.request.Request("http://receiver:8000" + path, json.dumps(value).encode(), headers)
    urllib.request.urlopen(request, timeout=None if BUG == "no-timeout" else 2).read()


def take(key: str, user: str) -> int:
    """Each user may take a task once. Its price uses up the welcome credit soon."""
    if int(redis("hget", "credits", user) or 0) + 2000 < 1000:
        return 402
    if redis("hget", key, "weight") == "0" or not redis("set", key + user, 1, "nx", "ex", 600):
        return 409
    redis("hincrby", key, "weight", -1)
    redis("hincrby", "credits", user, -1000)
    return 200


class Handler(BaseHTTPRequestHandler):
    def log_message(self, *_: object) -> None:
        pass

    def answer(self, status: int, value: object) -> None:
        self.send_response(status)
        self.end_headers()
        self.wfile.write(json.dumps(value).encode())

    def body(self) -> Any:
        return json.loads(self.rfile.read(int(self.headers.get("content-length", 0))) or "{}")


class Api(Handler):
    def do_GET(self) -> None:
        if self.path == "/openapi.json" and BUG != "no-description":
            return self.answer(200, DESCRIPTION)
        fields = redis("hgetall", "task:" + self.path[7:]) if self.path.startswith("/tasks/") else []
        task = dict(zip(fields[::2], fields[1::2], strict=True))
        if BUG == "kept-read" and fields:
            task = kept.setdefault(self.path, task)
        if BUG == "late-fill" and fields:
            redis("set", "cached:" + self.path[7:], json.dumps(task), "nx", "ex", 3600)
            task = json.loads(redis("get", "cached:" + self.path[7:]))
        if BUG == "local-title":
            task["title"] = titles.get(self.path[7:])
        self.answer(200 if fields else 404, task)

    def do_POST(self) -> None:
        body = self.body()
        if self.path == "/tasks":
            number = redis("eval", ADD, 0, body["title"], "" if BUG == "dual-write" else "queue")
            titles[number] = body["title"]
            if BUG == "dual-write":
                try:
                    redis("rpush", "jobs", number)
                except OSError as error:
                    print("ERROR no job:", error, flush=True)
            return self.answer(201, {"id": int(number), "title": body["title"], "state": "open"})
        user = self.headers.get("authorization", "")
        if self.path in ("/register", "/login"):
            return self.answer(200, {"token": body["email"].encode().hex()})
        if self.path == "/credits":
            return self.answer(200, {"credit": redis("hincrby", "credits", user, body["weight"])})
        key = "task:" + self.path.split("/")[2]
        if self.path.endswith("/take"):
            return self.answer(take(key, user), {})
        if self.path.endswith("/remind"):
            tell("/reminders", body, key if BUG == "shared-key" else key + body["title"])
            return self.answer(200, {})
        if self.path.endswith("/close"):
            return self.answer(200 if retried("hsetnx", key, "closed", "yes") == "1" else 409, {})
        if BUG == "blind-retry":
            retried("eval", VOTE, 0, key, self.headers.get("idempotency-key", ""))
            return self.answer(200, {})
        weight = int(redis("hget", key, "weight"))
        if BUG == "old-weight":
            weight = weights.setdefault(key, weight)
        if BUG == "lost-update":
            redis("hset", key, "votes", int(redis("hget", key, "votes")) + weight)
        else:
            redis("hincrby", key, "votes", weight)
        self.answer(200, {"added": weight})

    def do_PUT(self) -> None:
        key = "task:" + self.path[7:]
        unchanged = ["votes", redis("hget", key, "votes")] if BUG == "whole-row" else []
        redis("hset", key, "weight", self.body()["weight"], *unchanged)
        if BUG == "late-fill":
            redis("del", "cached:" + self.path[7:])
        self.answer(200, {})


class Receiver(Handler):
    def do_POST(self) -> None:
        self.answer(200, {"got": len(self.body())})


def work() -> None:
    if BUG == "stuck":
        while not redis("blmove", "jobs", "taken", "left", "right", 1):
            pass
        time.sleep(3600)
    while BUG == "long-jobs":
        if redis("blmove", "jobs", "taken", "left", "right", 1):
            time.sleep(800)
    while True:
        try:
            if number := redis("lindex", "jobs", 0):
                if BUG == "ascii" and not redis("hget", "task:" + number, "title").isascii():
                    raise OSError("not ASCII")
                tell("/reports", {"task": int(number)}, "" if BUG == "no-key" else number)
                redis("hset", "task:" + number, "state", "done")
                redis("lrem", "jobs", 1, number)
                continue
        except OSError:
            if BUG == "no-backoff":
                time.sleep(0.01)
                continue
        time.sleep(1)


def seed() -> None:
    time.sleep(1)
    if not redis("get", "lists"):
        time.sleep(0.2)
        redis("hset", "list:" + redis("incr", "lists"), "name", "inbox")


if __name__ == "__main__":
    if sys.argv[1] == "worker":
        work()
    if BUG == "seeds-twice":
        seed()
    ThreadingHTTPServer(("", 8000), Api if sys.argv[1] == "api" else Receiver).serve_forever()
