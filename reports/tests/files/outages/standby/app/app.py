import json
import os
import urllib.request

import psycopg2
from celery import Celery
from flask import Flask, request

app, jobs, pool = Flask(__name__), Celery(broker="redis://redis"), {}


def sql(host: str, text: str, *values: object) -> tuple | None:
    if host not in pool or pool[host].closed:
        pool[host] = psycopg2.connect(host=host, user="app", password="example")
    try:
        with pool[host] as db, db.cursor() as cursor:
            cursor.execute(text, values)
            return cursor.fetchone()
    except psycopg2.errors.ReadOnlySqlTransaction:
        if os.environ["FIXED"]:
            pool[host].close()
        raise


@jobs.task(name="notify")
def notify(number: int) -> None:
    (title,) = sql("db" if os.environ["FIXED"] else "standby", "SELECT title FROM products WHERE id = %s", number)
    urllib.request.urlopen(os.environ["HOOK"], json.dumps({"title": title}).encode(), 10).close()


@app.put("/products/<int:number>")
def update(number: int) -> object:
    if not sql("db", "UPDATE products SET title = %s WHERE id = %s RETURNING id", request.json["title"], number):
        return {}, 404
    notify.delay(number)
    return {}


@app.get("/products/<int:number>")
def read(number: int) -> object:
    return {"title": sql("standby", "SELECT title FROM products WHERE id = %s", number)}
