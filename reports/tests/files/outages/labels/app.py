"""Prints labels. BUG names the program that a careless number of copies takes down."""

import json
import os
import sys
from http.server import BaseHTTPRequestHandler, HTTPServer

import pika
import psycopg2

BUG = os.environ["BUG"]


def sql(statement: str, *values: int) -> None:
    with psycopg2.connect(host="db", user="postgres", password="example") as db:
        db.cursor().execute(statement, values)


def queue() -> "pika.adapters.blocking_connection.BlockingChannel":
    channel = pika.BlockingConnection(pika.URLParameters(os.environ["BROKER"])).channel()
    channel.queue_declare("labels", durable=True)
    return channel


class Handler(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        self.send_response(204)
        self.end_headers()

    def do_PUT(self) -> None:
        try:
            copies = int(json.loads(self.rfile.read(int(self.headers["content-length"])))["copies"])
        except (ValueError, KeyError, TypeError):
            return self.send_error(400)
        if os.environ["FIXED"] and copies not in range(1, 100):
            return self.send_error(400)
        if BUG == "worker":
            channel = queue()
            channel.basic_publish("", "labels", str(copies))
            channel.connection.close()
        elif BUG == "api" and copies not in range(100):
            os._exit(1)
        else:
            sql("INSERT INTO prints (size) SELECT count(*) FROM (SELECT generate_series(1, %s)) AS copy", copies)
        return self.do_GET()


sql("CREATE TABLE IF NOT EXISTS prints (id serial PRIMARY KEY, size int)")
if sys.argv[1] == "api":
    HTTPServer(("", 8000), Handler).serve_forever()
jobs = queue()
for delivery, _, body in jobs.consume("labels"):
    sql("INSERT INTO prints (size) VALUES (%s)", 600 // int(body))
    jobs.basic_ack(delivery.delivery_tag)
