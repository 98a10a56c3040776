import os
import socket
import time

import psycopg2
import sqlalchemy as sa
from flask import Flask, request


def connect() -> object:
    return psycopg2.connect(host="db", user="app", password=os.environ["DB_PASSWORD"])


while socket.socket().connect_ex(("db", 5432)):
    time.sleep(1)
engine = sa.create_engine("postgresql://", creator=connect, pool_pre_ping=True)
with engine.begin() as db:
    db.exec_driver_sql(
        "SELECT pg_advisory_xact_lock(1); CREATE TABLE IF NOT EXISTS notes (id serial PRIMARY KEY, title text)"
    )
app = Flask(__name__)


@app.get("/")
def home() -> object:
    return "ok"


@app.post("/notes")
def create() -> object:
    with engine.begin() as db:
        return {
            "id": db.exec_driver_sql(
                "INSERT INTO notes (title) VALUES (%s) RETURNING id", (request.json["title"],)
            ).scalar()
        }, 201


@app.get("/notes/<int:number>")
def read(number: int) -> object:
    with engine.begin() as db:
        title = db.exec_driver_sql("SELECT title FROM notes WHERE id = %s", (number,)).scalar()
    return {"title": title} if title else ({}, 404)
