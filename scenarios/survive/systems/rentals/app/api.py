"""The HTTP API. Each write is one transaction, with the payment that it causes."""

import json
from collections.abc import Callable
from typing import Annotated, Any
from uuid import UUID

import fastapi  # type: ignore[import-not-found, unused-ignore]
import psycopg2

from app import cache, db
from app.bugs import bug
from app.db import Row, Tx
from app.models import Extension, Item, ItemChange, ItemPage, NewItem, NewRental, Payment, Rental

if bug("enqueue_before_commit") or bug("enqueue_after_commit"):
    from app.broker import publish

MAX_DAYS = 365
Key = Annotated[str | None, fastapi.Header(alias="Idempotency-Key", min_length=1, max_length=100)]
Offset = Annotated[int, fastapi.Query(ge=0, le=1_000_000)]
ERRORS = {400: "Unreadable", 404: "Not found", 409: "Refused", 503: "Unavailable"}
app = fastapi.FastAPI(title="rentals", responses={code: {"description": text} for code, text in ERRORS.items()})


@app.exception_handler(psycopg2.Error)
async def unavailable(_request: Any, _error: Exception) -> Any:
    return fastapi.responses.JSONResponse({"detail": "the database is unavailable"}, 503)


@app.exception_handler(fastapi.exceptions.RequestValidationError)
async def invalid(_request: Any, error: Any) -> Any:
    # Without the input, which may not be valid JSON or Unicode.
    detail = [{field: each[field] for field in ("loc", "msg", "type")} for each in error.errors()]
    return fastapi.responses.JSONResponse({"detail": detail}, 422)


def find(tx: Tx, table: str, row_id: UUID, lock: bool = False) -> Row:
    if row := tx.one(f"SELECT * FROM {table} WHERE id = %s {'FOR NO KEY UPDATE' if lock else ''}", str(row_id)):
        return row
    raise fastapi.HTTPException(404, f"not among the {table}")


def once(key: str | None, fingerprint: str, work: Callable[[Tx], Row]) -> Row:
    """Does the work, or repeats the answer that this key got before. A second request waits for the first."""
    if key is None:
        return db.run(work)
    reserve = "INSERT INTO requests VALUES (%s, %s, %s) ON CONFLICT DO NOTHING"

    def keyed(tx: Tx) -> Row:
        if not bug("request_key_saved_late"):
            tx.one(reserve, key, fingerprint, None)
        seen = tx.one("SELECT * FROM requests WHERE key = %s", key)
        if seen and seen["fingerprint"] != fingerprint:
            raise fastapi.HTTPException(409, "this key belongs to another request")
        if seen.get("answer"):
            return json.loads(seen["answer"])
        answer = work(tx)
        if seen:
            tx.one("UPDATE requests SET answer = %s WHERE key = %s", json.dumps(answer, default=str), key)
        return answer

    answer = db.run(keyed)
    if bug("request_key_saved_late"):
        db.query(reserve, key, fingerprint, json.dumps(answer, default=str))
    return answer


def owe(tx: Tx, rental: Row, reason: str, cents: int) -> None:
    tx.one("INSERT INTO payments (rental_id, reason, amount_cents) VALUES (%s, %s, %s)", rental["id"], reason, cents)
    if bug("enqueue_before_commit"):
        publish(rental["id"])


def committed(rental: Row) -> Row:
    cache.changed(rental["item_id"])
    if bug("enqueue_after_commit"):
        publish(rental["id"])
    return rental


def restock(tx: Tx, item_id: str, units: int) -> None:
    tx.one("UPDATE items SET available = available + %s, version = version + 1 WHERE id = %s", units, item_id)


def open_rental(tx: Tx, rental_id: UUID, lock: bool = True) -> Row:
    rental = find(tx, "rentals", rental_id, lock)
    if rental["status"] != "open":
        raise fastapi.HTTPException(409, f"the rental is {rental['status']}")
    return rental


@app.post("/items", status_code=201, response_model=Item)
def add_item(new: NewItem, key: Key = None) -> Row:
    sql = """INSERT INTO items (name, daily_cents, deposit_cents, stock, available)
             VALUES (%s, %s, %s, %s, %s) RETURNING *"""
    values = new.name, new.daily_cents, new.deposit_cents, new.stock, new.stock
    return once(key, f"item {new.model_dump_json()}", lambda tx: tx.one(sql, *values))


@app.patch("/items/{item_id}", response_model=Item)
def change_item(item_id: UUID, change: ItemChange) -> Row:
    def work(tx: Tx) -> Row:
        item = find(tx, "items", item_id, lock=not bug("patch_saves_whole_row")) | change.model_dump(exclude_none=True)
        sql = """UPDATE items SET name = %s, daily_cents = %s, available = %s, collected_cents = %s,
                 version = version + 1 WHERE id = %s RETURNING *"""
        return tx.one(sql, item["name"], item["daily_cents"], item["available"], item["collected_cents"], item["id"])

    item = db.run(work)
    cache.changed(item["id"])
    return item


@app.get("/items", response_model=list[Item])
def list_items(offset: Offset = 0) -> list[Row]:
    """A hundred at a time, the newest first."""
    return db.query("SELECT * FROM items ORDER BY created_at DESC, id LIMIT 100 OFFSET %s", offset)


@app.get("/items/{item_id}", response_model=ItemPage)
def get_item(item_id: UUID) -> Row:
    if page := cache.get(db.run(lambda tx: find(tx, "items", item_id))):
        return page
    # One statement, so that the count belongs to the version.
    sql = """SELECT *, (SELECT count(*) FROM rentals WHERE item_id = items.id AND status = 'open') AS open_rentals
             FROM items WHERE id = %s"""
    page = db.query(sql, str(item_id))[0]
    cache.put(page)
    return page


@app.get("/items/{item_id}/rentals", response_model=list[Rental])
def list_rentals(item_id: UUID, offset: Offset = 0) -> list[Row]:
    """A hundred at a time, the newest first."""
    sql = "SELECT * FROM rentals WHERE item_id = %s ORDER BY created_at DESC, id LIMIT 100 OFFSET %s"
    return db.run(lambda tx: tx.all(sql, find(tx, "items", item_id)["id"], offset))


@app.post("/rentals", status_code=201, response_model=Rental)
def rent(new: NewRental, key: Key = None) -> Row:
    """Takes the units from the shelf. The fee and the deposit are charged soon after."""

    def work(tx: Tx) -> Row:
        item = find(tx, "items", new.item_id, lock=not bug("stock_check_unlocked"))
        if item["available"] < new.quantity:
            raise fastapi.HTTPException(409, "too few are available")
        restock(tx, item["id"], -new.quantity)
        if bug("stock_committed_first"):
            tx.conn.commit()
        daily, deposit = item["daily_cents"] * new.quantity, item["deposit_cents"] * new.quantity
        sql = """INSERT INTO rentals (item_id, customer, quantity, days, daily_cents, deposit_cents)
                 VALUES (%s, %s, %s, %s, %s, %s) RETURNING *"""
        rental = tx.one(sql, item["id"], new.customer, new.quantity, new.days, daily, deposit)
        owe(tx, rental, "rental", daily * new.days + deposit)
        return rental

    return committed(once(key, f"rent {new.model_dump_json()}", work))


@app.post("/rentals/{rental_id}/extend", response_model=Rental)
def extend(rental_id: UUID, extension: Extension, key: Key = None) -> Row:
    """Adds days, and charges for them."""

    def work(tx: Tx) -> Row:
        rental = open_rental(tx, rental_id)
        if rental["days"] + extension.days > MAX_DAYS:
            raise fastapi.HTTPException(409, f"a rental lasts at most {MAX_DAYS} days")
        rental = tx.one("UPDATE rentals SET days = days + %s WHERE id = %s RETURNING *", extension.days, rental["id"])
        owe(tx, rental, "extension", rental["daily_cents"] * extension.days)
        return rental

    return committed(once(key, f"extend {rental_id} {extension.days}", work))


def close(rental_id: UUID, status: str, later: fastapi.BackgroundTasks) -> Row:
    def refund(tx: Tx, rental: Row) -> None:
        fee = rental["daily_cents"] * rental["days"] if status == "cancelled" else 0
        owe(tx, rental, status, -(fee + rental["deposit_cents"]))

    def work(tx: Tx) -> Row:
        rental = open_rental(tx, rental_id, lock=not bug("close_unlocked"))
        rental = tx.one("UPDATE rentals SET status = %s WHERE id = %s RETURNING *", status, rental["id"])
        restock(tx, rental["item_id"], rental["quantity"])
        if bug("refund_after_answer"):
            later.add_task(db.run, lambda tx: refund(tx, rental))
        else:
            refund(tx, rental)
        return rental

    return committed(db.run(work))


@app.post("/rentals/{rental_id}/return", response_model=Rental)
def give_back(rental_id: UUID, later: fastapi.BackgroundTasks) -> Row:
    """Puts the units back, and refunds the deposit."""
    return close(rental_id, "returned", later)


@app.post("/rentals/{rental_id}/cancel", response_model=Rental)
def cancel(rental_id: UUID, later: fastapi.BackgroundTasks) -> Row:
    """Puts the units back, and refunds everything."""
    return close(rental_id, "cancelled", later)


@app.get("/rentals/{rental_id}", response_model=Rental)
def get_rental(rental_id: UUID) -> Row:
    return db.run(lambda tx: find(tx, "rentals", rental_id))


@app.get("/rentals/{rental_id}/payments", response_model=list[Payment])
def list_payments(rental_id: UUID) -> list[Row]:
    sql = "SELECT * FROM payments WHERE rental_id = %s ORDER BY seq"
    return db.run(lambda tx: tx.all(sql, find(tx, "rentals", rental_id)["id"]))
