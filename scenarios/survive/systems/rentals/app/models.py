"""What the API takes and gives."""

from typing import Annotated, Literal
from uuid import UUID

from pydantic import BaseModel, Field  # type: ignore[import-not-found, unused-ignore]

Name = Annotated[str, Field(min_length=1, max_length=80, pattern=r"^[^\x00]+$")]
Cents = Annotated[int, Field(ge=1, le=100_000)]
Days = Annotated[int, Field(ge=1, le=30)]


class NewItem(BaseModel):
    name: Name
    daily_cents: Cents
    deposit_cents: Cents
    stock: Annotated[int, Field(ge=1, le=100)]


class ItemChange(BaseModel):
    name: Name | None = None
    daily_cents: Cents | None = None


class Item(NewItem):
    id: UUID
    available: int
    collected_cents: int


class ItemPage(Item):
    open_rentals: int


class NewRental(BaseModel):
    item_id: UUID
    customer: Name
    quantity: Annotated[int, Field(ge=1, le=5)]
    days: Days


class Extension(BaseModel):
    days: Days


class Rental(NewRental):
    id: UUID
    days: int
    daily_cents: int
    deposit_cents: int
    paid_cents: int
    status: Literal["open", "returned", "cancelled"]


class Payment(BaseModel):
    id: UUID
    rental_id: UUID
    reason: str
    amount_cents: int
    status: str
