# mypy: disable-error-code="import-not-found"
from typing import Any
from uuid import uuid4

from flask import Flask, abort, request
from reports import build, publish, redis
from rq import Queue

app = Flask(__name__)
queue = Queue(connection=redis)


@app.post("/reports")
def create() -> tuple[dict[str, str], int]:
    report = str(uuid4())
    redis.hset(f"report:{report}", mapping={"title": request.get_json()["title"], "state": "waiting"})
    queue.enqueue(publish, report, depends_on=queue.enqueue(build, report))
    return {"id": report}, 202


@app.get("/reports/<report>")
def show(report: str) -> dict[str, str]:
    fields: Any = redis.hgetall(f"report:{report}") or abort(404)
    return {name.decode(): value.decode() for name, value in fields.items()}


@app.patch("/reports/<report>")
def rename(report: str) -> dict[str, str]:
    show(report)
    redis.hset(f"report:{report}", "title", request.get_json()["title"])
    return show(report)


@app.delete("/reports/<report>")
def delete(report: str) -> tuple[str, int]:
    return "", 204 if redis.delete(f"report:{report}") else 404
