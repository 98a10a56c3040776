"""A team's list of tasks."""

import os
from contextlib import closing
from typing import Any

import psycopg2
from flask import Flask, abort, request
from psycopg2.extras import RealDictCursor

app = Flask(__name__)
Row = dict[str, Any]
COLUMNS = "id, title, coalesce(assignee, '') AS assignee, done"


def query(sql: str, *values: object) -> list[Row]:
    with closing(psycopg2.connect(os.environ["DATABASE_URL"])) as db, db:
        cursor = db.cursor(cursor_factory=RealDictCursor)
        cursor.execute(sql, values)
        return [dict(row) for row in cursor]


def one(sql: str, *values: object) -> Row:
    rows = query(sql, *values)
    return rows[0] if rows else abort(404)


@app.post("/tasks")
def add() -> tuple[Row, int]:
    return one(f"INSERT INTO tasks (title) VALUES (%s) RETURNING {COLUMNS}", request.get_json()["title"]), 201


@app.get("/tasks")
def index() -> list[Row]:
    return query(f"SELECT {COLUMNS} FROM tasks ORDER BY id")


@app.get("/tasks/<int:task>")
def show(task: int) -> Row:
    return one(f"SELECT {COLUMNS} FROM tasks WHERE id = %s", task)


@app.put("/tasks/<int:task>/assignee")
def assign(task: int) -> Row:
    return one(f"UPDATE tasks SET assignee = %s WHERE id = %s RETURNING {COLUMNS}", request.get_json()["name"], task)


@app.post("/tasks/<int:task>/done")
def finish(task: int) -> Row:
    return one(f"UPDATE tasks SET done = true WHERE id = %s RETURNING {COLUMNS}", task)
