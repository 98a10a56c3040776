"""Settles payments, and relays the outbox to the broker."""

import json
import logging
import os
import threading
import time
import urllib.request
import uuid
from typing import Any

from celery.signals import worker_ready  # type: ignore[import-not-found, import-untyped, unused-ignore]

from app import cache, db
from app.broker import celery, publish
from app.bugs import bug
from app.db import Row, Tx

log = logging.getLogger(__name__)
RELAYS = not (bug("enqueue_before_commit") or bug("enqueue_after_commit"))
SWEEPS = RELAYS and not bug("early_ack")
# After a few quick retries the sweep takes over.
RETRIES = 3 if SWEEPS else None


def claim(tx: Tx, rental_id: str) -> Row:
    """Leases the rental's oldest pending payment, so that a refund never overtakes its charge."""
    sql = """SELECT p.*, p.leased_until > now() AS leased, r.customer, r.item_id
             FROM payments p JOIN rentals r ON r.id = p.rental_id
             WHERE p.rental_id = %s AND p.status = 'pending' ORDER BY p.seq LIMIT 1 FOR UPDATE OF p"""
    payment = tx.one(sql, rental_id)
    if payment and bug("claim_never_expires"):
        payment["leased"] = payment["leased_until"] is not None
    if payment and not payment["leased"]:
        tx.one("UPDATE payments SET leased_until = now() + interval '15 seconds' WHERE id = %s", payment["id"])
    return payment


def send(payment: Row) -> None:
    path = "/v1/charges" if payment["amount_cents"] > 0 else "/v1/refunds"
    body = {"rental": payment["rental_id"], "customer": payment["customer"], "reason": payment["reason"]}
    key = str(uuid.uuid4()) if bug("new_key_per_attempt") else payment["id"]
    request = urllib.request.Request(
        os.environ["PAYMENT_URL"] + path,
        json.dumps(body | {"amount_cents": abs(payment["amount_cents"])}).encode(),
        {"Content-Type": "application/json", "Idempotency-Key": key},
    )
    with urllib.request.urlopen(request, timeout=5) as answer:
        answer.read()


def book(payment: Row) -> None:
    """Counts the payment once, even if its lease ran out and another worker sent it too."""

    def work(tx: Tx) -> None:
        guard = "" if bug("settle_unguarded") else "AND status = 'pending'"
        if tx.one(f"UPDATE payments SET status = 'settled' WHERE id = %s {guard} RETURNING id", payment["id"]):
            cents = payment["amount_cents"]
            tx.one("UPDATE rentals SET paid_cents = paid_cents + %s WHERE id = %s", cents, payment["rental_id"])
            sql = "UPDATE items SET collected_cents = collected_cents + %s, version = version + 1 WHERE id = %s"
            tx.one(sql, cents, payment["item_id"])

    db.run(work)
    cache.changed(payment["item_id"])


@celery.task(name="settle", bind=True, autoretry_for=(Exception,), default_retry_delay=2, max_retries=RETRIES)
def settle(task: Any, rental_id: str) -> None:
    while payment := db.run(lambda tx: claim(tx, rental_id)):
        if payment["leased"]:
            if SWEEPS:
                return
            raise TimeoutError("another worker has the payment")
        if bug("settled_before_call"):
            book(payment)
        try:
            send(payment)
        except Exception:
            db.query("UPDATE payments SET leased_until = NULL WHERE id = %s", payment["id"])
            if bug("retries_run_out") and task.request.retries >= task.max_retries:
                db.query("UPDATE payments SET status = 'failed' WHERE id = %s AND status = 'pending'", payment["id"])
            raise
        book(payment)


def relay_one(tx: Tx) -> bool:
    """Publishes a payment that is new, or still pending after ten seconds: its message may be lost."""
    due = "published_at IS NULL"
    if bug("outbox_watermark"):
        due += " AND seq > (SELECT coalesce(max(seq), 0) FROM payments WHERE published_at IS NOT NULL)"
    if SWEEPS:
        due += " OR published_at < now() - interval '10 seconds'"
    sql = f"""SELECT id, rental_id FROM payments WHERE status = 'pending' AND ({due})
              ORDER BY published_at NULLS FIRST, seq LIMIT 1 FOR UPDATE SKIP LOCKED"""
    if payment := tx.one(sql):
        publish(payment["rental_id"])
        tx.one("UPDATE payments SET published_at = now() WHERE id = %s", payment["id"])
    return bool(payment)


def relay() -> None:
    while True:
        try:
            if db.run(relay_one):
                continue
        except Exception as error:
            if bug("relay_thread_dies"):
                raise
            log.warning("the relay will try again: %r", error)
        time.sleep(1)


@worker_ready.connect
def start_relay(**_: object) -> None:
    if RELAYS:
        threading.Thread(target=relay, daemon=True).start()
