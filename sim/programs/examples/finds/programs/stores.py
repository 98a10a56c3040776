"""Uses an embedded store as its manual says, and prints what that confirms and finds: `stores.py NAME [IDLE_SECONDS]`.

It writes and deletes a few keys, and reads them all after each start.
Now and then it compacts the store, reads them all, and is idle.
"""

import importlib
import itertools
import json
import os
import random
import sys
import time
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

KEYS = [f"key{letter}" for letter in "ghijkl"]
# From one sector to several buffers of Python's files.
SIZES = [20, 700, 9_000, 40_000]
COMPACT_EVERY = 12
DELETIONS = 0.3
PAUSE_S = 0.1

use = importlib.import_module


@dataclass
class Store:
    get: Callable[[str], Any]
    put: Callable[[str, str], object]
    compact: Callable[[], object] = lambda: None
    delete: Callable[[str], object] | None = None


def mapping(table: Any, commit: Callable[[], object], compact: Callable[[], object] = lambda: None) -> Store:
    def put(key: str, value: str) -> None:
        table[key] = value
        commit()

    def get(key: str) -> Any:
        try:
            return table[key]
        except KeyError:
            return None

    def delete(key: str) -> None:
        if get(key) is not None:
            del table[key]
            commit()

    return Store(get, put, compact, delete)


def zodb() -> Store:
    db = use("ZODB").DB("Data.fs")
    return mapping(db.open().root(), use("transaction").commit, db.pack)


def durus() -> Store:
    connection = use("durus.connection").Connection(use("durus.file_storage").FileStorage("data.durus"))
    return mapping(connection.get_root(), connection.commit, connection.pack)


def rocksdict() -> Store:
    module = use("rocksdict")
    db, options = module.Rdict("db"), module.WriteOptions()
    options.sync = True
    db.set_write_options(options)
    return mapping(db, lambda: None, lambda: db.compact_range(None, None))


def plyvel() -> Store:
    db = use("plyvel").DB("db", create_if_missing=True)
    return Store(
        lambda key: db.get(key.encode()),
        lambda key, value: db.put(key.encode(), value.encode(), sync=True),
        db.compact_range,
    )


def lmdb() -> Store:
    environment = use("lmdb").open("db")

    def get(key: str) -> Any:
        with environment.begin() as transaction:
            return transaction.get(key.encode())

    def put(key: str, value: str) -> None:
        with environment.begin(write=True) as transaction:
            transaction.put(key.encode(), value.encode())

    return Store(get, put)


def semidbm() -> Store:
    db = use("semidbm").open("db", "c")
    return mapping(db, db.sync, db.compact)


def diskcache() -> Store:
    return mapping(use("diskcache").Cache("db", sqlite_synchronous=2), lambda: None)


def sqlitedict() -> Store:
    db = use("sqlitedict").SqliteDict("db.sqlite")
    return mapping(db, db.commit)


def tinydb() -> Store:
    module = use("tinydb")
    db, query = module.TinyDB("db.json"), module.Query()
    return Store(
        lambda key: (db.get(query.key == key) or {}).get("value"),
        lambda key, value: db.upsert({"key": key, "value": value}, query.key == key),
    )


def pickledb() -> Store:
    db = use("pickledb").PickleDB("db.json")
    db.load()
    return Store(db.get, lambda key, value: (db.set(key, value), db.save()))


def duckdb() -> Store:
    db = use("duckdb").connect("db.duckdb", config={"threads": 1})
    db.execute("create table if not exists kv (key text primary key, value text)")
    return Store(
        lambda key: (db.execute(f"select value from kv where key = '{key}'").fetchone() or [None])[0],
        lambda key, value: db.execute(f"insert or replace into kv values ('{key}', '{value}')"),
        lambda: db.execute("checkpoint"),
    )


def whoosh() -> Store:
    module, fields = use("whoosh.index"), use("whoosh.fields")
    os.makedirs("db", exist_ok=True)
    schema = fields.Schema(key=fields.ID(unique=True), value=fields.STORED)
    index = module.open_dir("db") if module.exists_in("db") else module.create_in("db", schema)

    def get(key: str) -> Any:
        with index.searcher() as searcher:
            return (searcher.document(key=key) or {}).get("value")

    def put(key: str, value: str) -> None:
        with index.writer() as writer:
            writer.update_document(key=key, value=value)

    return Store(get, put, index.optimize)


def tantivy() -> Store:
    module = use("tantivy")
    builder = module.SchemaBuilder()
    builder.add_text_field("key", tokenizer_name="raw")
    builder.add_bytes_field("value", stored=True)
    schema = builder.build()
    os.makedirs("db", exist_ok=True)
    index = module.Index(schema, path="db")
    writer = index.writer(15_000_000, 1)

    def get(key: str) -> Any:
        index.reload()
        searcher = index.searcher()
        hits = searcher.search(module.Query.term_query(schema, "key", key), 1).hits
        return searcher.doc(hits[0][1])["value"][0] if hits else None

    def put(key: str, value: str) -> None:
        writer.delete_documents_by_term("key", key)
        writer.add_document(module.Document(key=key, value=value.encode()))
        writer.commit()

    return Store(get, put)


STORES = [
    zodb,
    durus,
    rocksdict,
    plyvel,
    lmdb,
    semidbm,
    diskcache,
    sqlitedict,
    tinydb,
    pickledb,
    duckdb,
    whoosh,
    tantivy,
]


def say(fact: str, number: int, **fields: object) -> None:
    # All processes are client 0, so each must find what the one before has written.
    print(json.dumps({"fact": fact, "id": f"0.{number}", **fields}), flush=True)


def content(name: str) -> str:
    """The value called `name`."""
    return name + " " + "x" * SIZES[int(name) % len(SIZES)]


def read(store: Store, key: str, number: int) -> None:
    say("read", number, key=key, session=True)
    value = store.get(key)
    text = value.decode(errors="replace") if isinstance(value, bytes) else value
    name = text and text.split(" ")[0]
    is_whole = text is None or name.isdigit() and text == content(name)
    say("found", number, values=name if is_whole else f"a damaged value of {len(text)} bytes")


def change(store: Store, key: str, number: int) -> None:
    if store.delete and random.random() < DELETIONS:
        say("delete", number, key=key)
        store.delete(key)
    else:
        say("write", number, key=key, value=str(number))
        store.put(key, content(str(number)))
    say("written", number)


def main() -> None:
    store = next(store for store in STORES if store.__name__ == sys.argv[1])()
    idle_s = float(sys.argv[2]) if len(sys.argv) > 2 else 0
    numbers = itertools.count(random.randrange(1 << 20) << 10)

    def read_all() -> None:
        for key in KEYS:
            read(store, key, next(numbers))

    read_all()
    for step in itertools.count(1):
        if os.path.exists("/run/hogwash/faults-over"):
            break
        change(store, random.choice(KEYS), next(numbers))
        if step % COMPACT_EVERY == 0:
            store.compact()
            read_all()
            time.sleep(idle_s)
        time.sleep(PAUSE_S)
    read_all()


if __name__ == "__main__":
    main()
