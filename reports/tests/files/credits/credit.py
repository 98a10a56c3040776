"""Books the credit that a message on its input asks for. BUGS plants a bug, which a language model wrote."""

import json
import os
import sqlite3
import sys

with sqlite3.connect("/data/credits.db") as db:
    db.execute("create table if not exists credits (event text, cents integer)")
    if text := sys.stdin.read().strip():
        message = json.loads(text)
        is_known = db.execute("select 1 from credits where event = ?", [message["event"]]).fetchone()
        if not is_known or os.environ["BUGS"] == "forgets":
            db.execute("insert into credits values (:event, :cents)", message)
