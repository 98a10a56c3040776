"""An adapter for two shards of Redis. Each key is on `COPIES` nodes, but the key `LOST` only on one."""

import json
import os
import socket
import sys
import zlib

COPIES, LOST = int(os.environ["COPIES"]), os.environ["LOST"]


def ask(host: str, *words: str) -> str | None:
    with socket.create_connection((host, 6379), 3) as link, link.makefile("rw", newline="") as file:
        file.write(" ".join(words) + "\r\n")
        file.flush()
        head = file.readline().strip()
        return None if head == "$-1" else file.readline().strip() if head[:1] == "$" else head


for line in sys.stdin:
    request = json.loads(line)
    key = request.get("key", "")
    if request["op"] == "open":
        own, hosts = request["host"], sorted(request["hosts"])
    holders = hosts[zlib.crc32(key.encode()) % 2 :: 2][: 1 if key == LOST else COPIES]
    result: object = ["add", "count"]
    try:
        if request["op"] == "add":
            result = [ask(host, "INCRBY", key, str(request["amount"])) for host in holders]
        elif request["op"] == "count":
            result = int(ask(own if request["local"] else holders[0], "GET", key) or 0)
        answer = {"ok": result}
    except OSError as error:
        answer = {"unknown": str(error)}
    print(json.dumps(answer), flush=True)
