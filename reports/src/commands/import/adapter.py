"""Passes hogwash's requests to one server of your cluster. Fill in the three functions below."""

import json
import sys
from typing import Any


class Failed(Exception):
    """The request surely had no effect. After any other error, hogwash allows that it had one."""


def connect(host: str, port: int) -> Any:
    """Returns a client for this one server, such as that of your client library."""
    raise NotImplementedError


def put(client: Any, key: str, value: str) -> None:
    """Stores the text `value`, and returns once the cluster has confirmed that."""
    raise NotImplementedError


def get(client: Any, key: str, local: bool) -> str | None:
    """Returns the text under `key`, or None. If `local`, a follower may answer from its own data."""
    raise NotImplementedError


# To let faults aim at the leader, add `leads`, which returns whether this server leads.
OPERATIONS = {
    "put": lambda client, request: put(client, request["key"], request["value"]),
    "get": lambda client, request: get(client, request["key"], request["local"]),
}

client = None
for line in sys.stdin:
    request = json.loads(line)
    try:
        if request["op"] == "open":
            client = connect(request["host"], request["port"])
            answer: object = {"ok": list(OPERATIONS)}
        else:
            answer = {"ok": OPERATIONS[request["op"]](client, request)}
    except NotImplementedError:
        sys.exit(f"error: adapter.py can't answer `{request['op']}` yet: fill in its functions")
    except Failed as error:
        answer = {"failed": str(error)}
    except Exception as error:
        answer = {"unknown": repr(error)}
    print(json.dumps(answer), flush=True)
