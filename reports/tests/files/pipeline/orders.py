"""Sends an order to JetStream, or stores orders in SQLite. The bug `early` acknowledges before the commit."""

import json
import os
import socket
import sqlite3
import sys

broker = socket.create_connection(("broker", 4222)).makefile("rwb")
broker.readline()
broker.write(b'CONNECT {"verbose":false}\r\nSUB _INBOX.own.%d 1\r\n' % os.getpid())


def ask(subject: str, body: str = "") -> tuple[str, str]:
    """The reply subject and the body of the answer."""
    broker.write(f"PUB {subject} _INBOX.own.{os.getpid()} {len(body)}\r\n{body}\r\n".encode())
    broker.flush()
    while (words := broker.readline().decode().split())[0] != "MSG":
        broker.write(b"PONG\r\n")
        broker.flush()
    return words[-2], broker.readline().decode().strip()


if sys.argv[1] == "send":
    sys.exit("error" in ask("orders", sys.argv[2])[1])

database = sqlite3.connect("/data/shop.db")
database.execute("create table if not exists orders (item text primary key)")
ask("$JS.API.STREAM.CREATE.orders", json.dumps({"name": "orders", "subjects": ["orders"]}))
config = {"durable_name": "billing", "ack_policy": "explicit", "ack_wait": 2_000_000_000}
ask("$JS.API.CONSUMER.DURABLE.CREATE.orders.billing", json.dumps({"stream_name": "orders", "config": config}))
while True:
    receipt, item = ask("$JS.API.CONSUMER.MSG.NEXT.orders.billing")
    if os.environ["BUGS"] == "early":
        ask(receipt)
    with database:
        database.execute("insert or ignore into orders values (?)", [item])
    if os.environ["BUGS"] != "early":
        ask(receipt)
