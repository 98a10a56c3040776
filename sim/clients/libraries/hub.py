"""A hub that keeps a connection for each device, or five such devices. `TIMEOUT` drops those that are silent."""

import json
import os
import select
import socket
import sys
import time

if sys.argv[1] == "devices":
    links = [socket.create_connection(("hub", 7000)) for _ in range(5)]
    while True:
        beat = f"0.{int(time.time()) % 1000}"
        print(json.dumps({"fact": "submit", "id": beat}), flush=True)
        if all(link.send(b"alive") and link.recv(99) for link in links):
            print(json.dumps({"fact": "receive", "id": beat, "output": "ok"}), flush=True)
        time.sleep(10)

server = socket.create_server(("", 7000))
heard: dict[socket.socket, float] = {}
while True:
    for link in select.select([server, *heard], [], [], 5)[0]:
        if link is server:
            heard[server.accept()[0]] = time.monotonic()
        else:
            heard[link] = time.monotonic() if link.recv(99) and link.send(b"ok") else 0
    for link, at in list(heard.items()):
        if at == 0 or time.monotonic() - at > float(os.environ.get("TIMEOUT", "inf")):
            link.close()
            del heard[link]
