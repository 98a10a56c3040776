"""Applies each new file of `migrations`, in a transaction."""

import os
import sqlite3

db = sqlite3.connect("/data/book.db", isolation_level=None)
done = db.execute("PRAGMA user_version").fetchone()[0]
for number, name in enumerate(sorted(os.listdir("/app/migrations"))[done:], done + 1):
    with open(f"/app/migrations/{name}", encoding="utf-8") as file:
        db.executescript(f"BEGIN; {file.read()} PRAGMA user_version = {number}; COMMIT;")
