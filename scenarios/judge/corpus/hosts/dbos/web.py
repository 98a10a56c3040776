# mypy: disable-error-code="import-not-found"
"""Exports run as durable workflows on a queue."""

import os
from typing import Any

from dbos import DBOS, Queue
from flask import Flask, abort, request
from sqlalchemy import text

app = Flask(__name__)
DBOS(flask=app, config={"name": "exports", "database_url": os.environ["DATABASE_URL"], "run_admin_server": False})
queue = Queue("exports")


@DBOS.transaction()
def store(name: str, content: str) -> None:
    DBOS.sql_session.execute(text("insert into files values (:name, :content)"), {"name": name, "content": content})


@DBOS.workflow()
def export(name: str, rows: list[str]) -> None:
    store(name, "\n".join(rows))


def shown(status: Any) -> dict[str, str]:
    return {"id": status.workflow_id, "status": status.status}


@app.post("/exports")
def create() -> tuple[dict[str, str], int]:
    body = request.get_json()
    return {"id": queue.enqueue(export, body["name"], body["rows"]).workflow_id}, 202


@app.get("/exports")
def exports() -> list[dict[str, str]]:
    return [shown(status) for status in DBOS.list_workflows(name="export")]


@app.get("/exports/<key>")
def show(key: str) -> dict[str, str]:
    return shown(DBOS.get_workflow_status(key) or abort(404))


DBOS.launch()
