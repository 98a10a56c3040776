"""Books in MongoDB, MinIO and Meilisearch. BUGS plants bugs, which a language model wrote."""

import gzip
import importlib
import io
import json
import os
import time
import urllib.request
import uuid
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

BUGS = os.environ["BUGS"].split(",")
BOOKS = importlib.import_module("pymongo").MongoClient("db").library.books
OBJECTS = importlib.import_module("minio").Minio("objects:9000", "library", "shelf-and-ladder", secure=False)


def index(book: dict[str, str]) -> None:
    headers = {
        "Authorization": "Bearer card-catalogue-0123",
        "Content-Type": "application/json",
        "Content-Encoding": "gzip",
    }
    body = gzip.compress(json.dumps([book]).encode(), mtime=0)
    urllib.request.urlopen(urllib.request.Request("http://search:7700/indexes/books/documents", body, headers))


class Handler(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        book = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        key = book.get("id") or uuid.uuid4().hex
        if self.path != "/books" and not BOOKS.find_one(key):
            self.send_error(404)
            return
        if self.path == "/books":
            OBJECTS.put_object("texts", f"{key}.txt", io.BytesIO(b"Once upon"), 9)
            BOOKS.insert_one({"_id": key, "title": book["title"], "loans": 0})
            index({"id": key, "title": book["title"]})
        elif self.path == "/titles":
            BOOKS.update_one({"_id": key}, {"$set": {"title": book["title"]}})
            index({"id": key, "title": book["title"]})
        elif "lost-update" in BUGS:
            BOOKS.update_one({"_id": key}, {"$set": {"loans": BOOKS.find_one(key)["loans"] + 1}})
        else:
            BOOKS.update_one({"_id": key}, {"$inc": {"loans": 1}})
        self.send_response_only(200)
        self.end_headers()
        self.wfile.write(json.dumps({"id": key}).encode())


time.sleep(5)
if not OBJECTS.bucket_exists("texts"):
    OBJECTS.make_bucket("texts")
ThreadingHTTPServer(("", 8000), Handler).serve_forever()
