"""Runs jobs. A job may start twice; the idempotency key and the fencing token make it count once."""

import json
import logging
import os
import signal
import socket
import time
from datetime import UTC, datetime
from http.client import HTTPException
from threading import Event
from typing import NamedTuple
from urllib.request import Request, urlopen

import psycopg2

from . import cache
from .bugs import bug
from .db import Pool, Row


class Kind(NamedTuple):
    path: str
    # The booking's status after the job.
    status: str
    # Whether the event's revenue rises or falls.
    sign: int


KINDS = {"charge": Kind("/v1/charges", "confirmed", 1), "refund": Kind("/v1/refunds", "refunded", -1)}

pool = Pool(4, reconnect=not bug("no_reconnect"))


def beat() -> None:
    with pool.transaction() as tx:
        tx.run(
            "INSERT INTO heartbeats (worker) VALUES (%s)"
            " ON CONFLICT (worker) DO UPDATE SET beats = heartbeats.beats + 1, seen_at = now()",
            socket.gethostname(),
        )


def lease() -> Row | None:
    end = "'infinity'" if bug("endless_lease") else "now() + interval '8 s'"
    if bug("wall_lease"):
        end = f"to_timestamp({time.time() + 8})"
    with pool.transaction() as tx:
        job = tx.run(f"""
            UPDATE jobs SET attempts = attempts + 1, run_at = {end}
            FROM bookings
            WHERE bookings.id = booking_id AND jobs.id = (
                SELECT id FROM jobs WHERE run_at <= now() ORDER BY run_at LIMIT 1 FOR UPDATE SKIP LOCKED)
            RETURNING jobs.id, kind, attempts, booking_id, event_id, user_id, holder, seats, amount_cents""")
        if bug("refund_at_new_price") and job and job["kind"] == "refund":
            if event := tx.run("SELECT price_cents FROM events WHERE id = %s", job["event_id"]):
                job["amount_cents"] = job["seats"] * event["price_cents"]
        return job


def release(job: Row) -> None:
    with pool.transaction() as tx:
        tx.run("UPDATE jobs SET run_at = now() + interval '8 s' WHERE id = %s", job["id"])


def call_provider(job: Row) -> None:
    key = f"{job['kind']}-{job['booking_id']}"
    if bug("key_collision"):
        key = f"{job['kind']}-{job['event_id']}-{job['user_id']}"
    if bug("new_key_on_retry"):
        key += f"-{job['attempts']}"
    body = {
        "reference": job["booking_id"],
        "name": job["holder"],
        "amount_cents": job["amount_cents"],
        "sent_at": datetime.now(UTC).isoformat(),
    }
    url = os.environ["PROVIDER_URL"] + KINDS[job["kind"]].path
    headers = {"Content-Type": "application/json", "Idempotency-Key": key}
    timeout = None if bug("no_provider_timeout") else 2
    with urlopen(Request(url, json.dumps(body).encode(), headers), timeout=timeout) as answer:
        answer.read()


def finish(job: Row) -> None:
    kind = KINDS[job["kind"]]
    with pool.transaction() as tx:
        if bug("no_fencing"):
            tx.run("DELETE FROM jobs WHERE id = %s", job["id"])
        elif not tx.run("DELETE FROM jobs WHERE id = %s AND attempts = %s RETURNING id", job["id"], job["attempts"]):
            logging.warning("job %s: another worker has the lease", job["id"])
            return
        tx.run("UPDATE bookings SET status = %s WHERE id = %s", kind.status, job["booking_id"])
        tx.run(
            "UPDATE events SET revenue_cents = revenue_cents + %s WHERE id = %s",
            kind.sign * job["amount_cents"],
            job["event_id"],
        )
    cache.invalidate(f"event:{job['event_id']}")


def run(job: Row) -> None:
    try:
        call_provider(job)
        finish(job)
    except Exception:
        if bug("endless_lease"):
            release(job)
        raise


def main() -> None:
    stopping = Event()
    signal.signal(signal.SIGTERM, lambda *_: stopping.set())
    next_beat = 0.0
    while not stopping.is_set():
        try:
            if time.monotonic() >= next_beat:
                beat()
                next_beat = time.monotonic() + 2
            if job := lease():
                run(job)
            else:
                time.sleep(0.5)
        except (OSError, HTTPException, psycopg2.Error) as error:
            # The job runs again when its lease ends.
            logging.warning("will retry: %s", error)
            time.sleep(1)


if __name__ == "__main__":
    main()
