"""Keeps notes for users that are logged in: a server for the tests of the client `web`."""

import json
import os
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

FILE = "notes.json"
ONE_BY_ONE = threading.Lock()


def load():
    try:
        with open(FILE) as file:
            return json.load(file)
    except FileNotFoundError:
        return {"users": {}, "notes": []}


class Server(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def answer(self, status, value):
        text = json.dumps(value).encode()
        self.send_response(status)
        self.send_header("content-length", str(len(text)))
        self.end_headers()
        self.wfile.write(text)

    def handle_request(self):
        # Clients keep their connections, and each has a thread.
        with ONE_BY_ONE:
            self.handle_one()

    def handle_one(self):
        sent = json.loads(self.rfile.read(int(self.headers.get("content-length", 0))) or "null")
        data, (_, place, *number) = load(), self.path.split("/")
        if place == "register":
            data["users"][sent["username"]] = sent["password"]
        elif place == "login":
            known = data["users"].get(sent["username"]) == sent["password"]
            return self.answer(200 if known else 401, {"access_token": "let me in"})
        elif self.headers.get("authorization") != "Bearer let me in":
            return self.answer(401, "log in")
        elif self.command == "GET" and not number:
            return self.answer(200, [])
        elif number and not 0 < int(number[0]) <= len(data["notes"]):
            return self.answer(404, "no such note")
        elif self.command == "GET":
            return self.answer(200, data["notes"][int(number[0]) - 1])
        elif self.command == "POST":
            data["notes"].append(sent)
            number = [len(data["notes"])]
        else:
            data["notes"][int(number[0]) - 1] = sent
        with open(FILE + ".new", "w") as file:
            json.dump(data, file)
            file.flush()
            os.fsync(file.fileno())
        os.rename(FILE + ".new", FILE)
        folder = os.open(".", os.O_RDONLY)
        os.fsync(folder)
        os.close(folder)
        self.answer(201, {"data": {"id": number and int(number[0])}})

    do_GET = do_POST = do_PUT = handle_request

    def log_message(self, *_):
        pass


if __name__ == "__main__":
    ThreadingHTTPServer(("0.0.0.0", 8000), Server).serve_forever()
