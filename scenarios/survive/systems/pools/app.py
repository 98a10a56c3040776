"""A shop with a pool, an optional call and a job. BUG switches on one model-made bug that all replicas share."""

import ipaddress
import itertools
import os
import queue
import resource
import select
import socket
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager, nullcontext, suppress
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import unquote

BUG = os.environ["BUG"]
slots = threading.Semaphore(12 if BUG == "large-pool" else 4)
admitted = threading.Semaphore(8 if BUG in ("sheds", "lock", "hang-up", "error", "cached") else 1000)
computing = threading.Lock()
served = itertools.count()
idle: list["Postgres"] = []
kept: list[object] = []
jobs: queue.Queue[int] = queue.Queue()


class Postgres:
    def __init__(self) -> None:
        self.file = socket.create_connection(("db", 5432)).makefile("rwb")
        self.send(b"", b"\0\3\0\0user\0postgres\0\0")

    def send(self, kind: bytes, body: bytes) -> int:
        self.file.write(kind + (len(body) + 4).to_bytes(4) + body)
        self.file.flush()
        kinds = b""
        while not kinds.endswith(b"Z"):
            head = self.file.read(5)
            if not head or head.startswith(b"E"):
                raise OSError("the query fails")
            self.file.read(int.from_bytes(head[1:]) - 4)
            kinds += head[:1]
        return kinds.count(b"D")

    def rows(self, query: str) -> int:
        return self.send(b"Q", query.encode() + b"\0")


@contextmanager
def transaction() -> Iterator[Postgres]:
    if BUG == "lost-waiter":
        if not slots.acquire(timeout=20):
            threading.Thread(target=slots.acquire).start()
            raise OSError("the pool times out, but keeps its waiter")
        slots.release()
    with slots:
        db = idle.pop() if idle else Postgres()
        db.rows("BEGIN")
        yield db
        db.rows("COMMIT")
        idle.append(db)


def fetch(host: str, path: str, timeout: float | None) -> bool:
    if not ipaddress.ip_address(socket.gethostbyname(host)).is_global:
        return False
    with suppress(OSError):
        connection = HTTPConnection(host, timeout=timeout)
        connection.request("GET", path)
        return connection.getresponse().status == 200
    return False


def order(product: int) -> int:
    with transaction() as db:
        with transaction() if BUG in ("nested", "nested-job") else nullcontext(db) as reader:
            if not reader.rows(f"SELECT id FROM products WHERE id = {product}"):
                return 404
        db.rows(f"INSERT INTO orders (product) VALUES ({product})")
    return 201


def show(product: int) -> int:
    if BUG == "leak":
        kept.append(opened := transaction())
        if not opened.__enter__().rows(f"SELECT 1 FROM products WHERE id = {product}"):
            return 404
        opened.__exit__(None, None, None)
    timeout = {"no-timeout": None, "held": 20}.get(BUG, 0.3)
    with transaction() if BUG == "held" else nullcontext():
        for _ in range(12 if BUG == "retries" else 2):
            if fetch("tips.example.com", f"/similar/{product}", timeout):
                return 200
    if BUG == "lock":
        admitted.acquire()
    return 200


def visit() -> int:
    with socket.create_connection(("counts", 6379), 2) as counts:
        counts.sendall(b"*2\r\n$4\r\nINCR\r\n$6\r\nvisits\r\n")
        counts.recv(64)
    jobs.put(1)
    if BUG == "nested-job":
        threading.Timer(0.05, order, [1]).start()
    return 201


def work() -> None:
    while jobs.get():
        time.sleep(0.05)
        fetch("icons.example.com", "/icon", None if BUG in ("stuck-job", "throttled") else 10)
        if BUG == "throttled":
            time.sleep(6)


def products() -> int:
    if BUG == "files":
        kept.extend(os.open(__file__, os.O_RDONLY) for _ in range(20))
    if BUG == "threads":
        threading.Thread(target=threading.Event().wait).start()
    with transaction() as db:
        db.rows("SELECT id FROM products")
        with computing:
            end = time.monotonic() + 7 * (BUG == "computes" and next(served) == 30)
            while time.monotonic() < end:
                pass
    return 200


def route(path: str) -> int:
    if BUG == "escape" and "\ufffd" in unquote(path):
        os._exit(1)
    match path.split("/")[1:]:
        case [""]:
            if BUG == "aborted":
                os.close(os.open(__file__, os.O_RDONLY))
            return 200
        case ["visits"]:
            return visit()
        case ["products"]:
            return products()
        case ["products", number] if number.isdigit():
            return show(int(number))
        case ["products", number, "orders"] if number.isdigit():
            return order(int(number))
    return 404


class Handler(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        status = 503
        if admitted.acquire(blocking=False):
            try:
                status = 304 if self.headers["if-none-match"] else route(self.path)
            except OSError:
                status = 500
            if not self.leaks(status):
                admitted.release()
        body = b""
        if BUG == "masks":
            body = b'{"result": false}' if status == 500 else b'{"result": [{"name": "tea"}]}'
            status = 200 if status == 500 else status
        self.send_response_only(status)
        self.send_header("content-length", str(len(body)))
        self.send_header("etag", '"1"')
        self.end_headers()
        if body:
            self.wfile.write(body)
        if BUG == "recycles" and next(served) == 30:
            os._exit(0)

    def hangs_up(self) -> bool:
        poll = select.poll()
        poll.register(self.connection, select.POLLIN)
        return bool(poll.poll(1))

    def leaks(self, status: int) -> bool:
        if BUG == "aborted" and self.hangs_up():
            resource.setrlimit(resource.RLIMIT_NOFILE, (1500, 1500))
            with suppress(OSError):
                kept.append(os.open(__file__, os.O_RDONLY))
        if BUG in ("hang-up", "fatal-hang-up") and self.hangs_up():
            return BUG == "hang-up" or os._exit(1)
        return (BUG, status) in (("error", 500), ("cached", 304))

    do_POST = do_GET


threading.Thread(target=work, daemon=True).start()
ThreadingHTTPServer(("", 8000), Handler).serve_forever()
