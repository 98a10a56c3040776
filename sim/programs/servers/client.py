"""`client.py KIND HOST...`: writes one new key after another until the faults are over, then reads them from each host."""
import itertools
import json
import os
import signal
import socket
import sys
import time
from collections.abc import Callable

TIMEOUT = 3


class Store:
    """A connection to `host`. It is dropped at the first error, and the next host is tried."""

    # Whether only the first host takes writes.
    has_primary = False

    def __init__(self, host: str) -> None:
        raise NotImplementedError

    def write(self, key: str) -> None:
        """Returns once the server has confirmed it."""
        raise NotImplementedError

    def keys(self) -> set[str]:
        raise NotImplementedError

    def close(self) -> None:
        """Ends what outlives this object."""


class Sql(Store):
    has_primary = True

    def run(self, statement: str) -> list[tuple[str]]:
        cursor = self.connection.cursor()
        cursor.execute(statement)
        return cursor.fetchall() if cursor.description else []

    def write(self, key: str) -> None:
        self.run(f"insert into kv values ('{key}')")

    def keys(self) -> set[str]:
        return {key for key, in self.run("select k from kv")}


class Mariadb(Sql):
    def __init__(self, host: str) -> None:
        import pymysql
        self.connection = pymysql.connect(
            host=host, user="app", password="secret", database="app", autocommit=True,
            connect_timeout=TIMEOUT, read_timeout=TIMEOUT, write_timeout=TIMEOUT)


class Postgres(Sql):
    def __init__(self, host: str) -> None:
        import psycopg2
        self.connection = psycopg2.connect(
            host=host, user="app", password="secret", dbname="postgres", connect_timeout=TIMEOUT,
            tcp_user_timeout=TIMEOUT * 1000, keepalives_idle=1, keepalives_interval=1)
        self.connection.autocommit = True


def give_up(*_: object) -> None:
    raise TimeoutError("no confirmation")


class Rabbitmq(Store):
    def __init__(self, host: str) -> None:
        import pika
        where = pika.ConnectionParameters(host, heartbeat=TIMEOUT, socket_timeout=TIMEOUT, blocked_connection_timeout=TIMEOUT)
        self.channel = pika.BlockingConnection(where).channel()
        self.channel.queue_declare("kv", durable=True, arguments={"x-queue-type": "quorum"})
        self.channel.confirm_delivery()
        self.lasting = pika.BasicProperties(delivery_mode=2)

    def write(self, key: str) -> None:
        # Pika waits for a confirmation without a limit.
        signal.signal(signal.SIGALRM, give_up)
        signal.alarm(2 * TIMEOUT)
        try:
            self.channel.basic_publish("", "kv", key, self.lasting, mandatory=True)
        finally:
            signal.alarm(0)

    def keys(self) -> set[str]:
        waiting = self.channel.queue_declare("kv", passive=True).method.message_count
        messages = self.channel.consume("kv", inactivity_timeout=TIMEOUT)
        found = {body.decode() for _, _, body in itertools.takewhile(lambda message: message[0], messages)}
        # None was acknowledged, so they return to the queue.
        self.channel.close()
        if waiting and not found:
            # Silence is no answer: the node's replica may be catching up.
            raise TimeoutError(f"none of {waiting} messages was delivered")
        return found


class Zookeeper(Store):
    def __init__(self, host: str) -> None:
        from kazoo.client import KazooClient
        self.client = KazooClient(host, connection_retry={"max_tries": 0})
        self.client.start(TIMEOUT)

    def write(self, key: str) -> None:
        self.client.create_async(f"/{key}").get(timeout=TIMEOUT)

    def keys(self) -> set[str]:
        self.client.sync("/")
        return set(self.client.get_children("/")) - {"zookeeper"}

    def close(self) -> None:
        self.client.stop()
        self.client.close()


class Nats(Store):
    """A stream of JetStream."""

    def __init__(self, host: str) -> None:
        self.socket = socket.create_connection((host, 4222), TIMEOUT)
        self.lines = self.socket.makefile("rb")
        self.socket.sendall(b'CONNECT {"verbose": false}\r\nSUB answers 1\r\n')
        self.ask("$JS.API.STREAM.CREATE.kv", json.dumps({"name": "kv", "subjects": ["kv.*"], "storage": "file"}))

    def ask(self, subject: str, body: str) -> dict:
        self.socket.sendall(f"PUB {subject} answers {len(body)}\r\n{body}\r\n".encode())
        while (head := self.lines.readline().split())[0] != b"MSG":
            if head[0] == b"PING":
                self.socket.sendall(b"PONG\r\n")
        answer = json.loads(self.lines.read(int(head[-1]) + 2))
        if "error" in answer:
            raise OSError(answer["error"])
        return answer

    def write(self, key: str) -> None:
        self.ask(f"kv.{key}", key)

    def keys(self) -> set[str]:
        state = self.ask("$JS.API.STREAM.INFO.kv", '{"subjects_filter": "kv.*"}')["state"]
        return {subject.removeprefix("kv.") for subject in state.get("subjects", {})}


class Mosquitto(Store):
    """Retained messages."""

    def __init__(self, host: str) -> None:
        from paho.mqtt.client import Client
        self.client = Client()
        self.client.connect(host)

    def write(self, key: str) -> None:
        message = self.client.publish(f"kv/{key}", key, qos=1, retain=True)
        end = time.monotonic() + TIMEOUT
        while not message.is_published():
            if self.client.loop() or time.monotonic() > end:
                raise OSError("no PUBACK")

    def keys(self) -> set[str]:
        found = set()
        self.client.on_message = lambda _client, _data, message: found.add(message.payload.decode())
        self.client.subscribe("kv/#")
        end = time.monotonic() + TIMEOUT
        while time.monotonic() < end:
            if self.client.loop():
                raise OSError("closed")
        return found


class Sentinel(Store):
    """The primary that a sentinel names. A write counts once all replicas have it."""

    def __init__(self, host: str) -> None:
        import redis
        sentinel = redis.Sentinel([(host, 26379)], socket_timeout=TIMEOUT)
        self.primary = redis.Redis(*sentinel.discover_master("main"), socket_timeout=TIMEOUT, decode_responses=True)

    def write(self, key: str) -> None:
        self.primary.set(key, key)
        if self.primary.wait(2, 500) < 2:
            raise OSError("a replica lacks it")

    def keys(self) -> set[str]:
        return set(self.primary.keys())


KINDS = {kind.__name__.lower(): kind for kind in (Mariadb, Postgres, Rabbitmq, Zookeeper, Nats, Mosquitto, Sentinel)}
kind, names = KINDS[sys.argv[1]], sys.argv[2:]
hosts = itertools.cycle(names[:1] if kind.has_primary else names)
numbers = itertools.count()
written: list[str] = []
store: Store | None = None


def say(fact: str, number: int, **fields: object) -> None:
    print(json.dumps({"fact": fact, "id": f"0.{number}", **fields}), flush=True)


def attempt(action: Callable[[Store], None]) -> bool:
    global store
    try:
        store = store or kind(next(hosts))
        action(store)
    except Exception as error:
        print("no answer:", repr(error)[:200], flush=True)
        if store:
            store.close()
        store = None
        time.sleep(0.3)
    return store is not None


def write(store: Store) -> None:
    number = next(numbers)
    key = f"k{number}"
    say("write", number, key=key, value=key)
    store.write(key)
    say("written", number)
    written.append(key)


def read(store: Store) -> None:
    found = store.keys()
    for key, number in zip(written, numbers):
        say("read", number, key=key, session=True)
        say("found", number, values=key if key in found else None)


while not os.path.exists("/run/hogwash/faults-over"):
    attempt(write)
    time.sleep(0.05)
while not attempt(write):
    pass
time.sleep(TIMEOUT)
for name in names:
    store, hosts = None, itertools.repeat(name)
    while not attempt(read):
        pass
print(len(written), "writes were confirmed")
