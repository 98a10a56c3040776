-- available is stock less the units in open rentals. collected_cents is the sum of the item's settled payments.
-- Every change raises version, which is part of the cache's key.
CREATE TABLE items (
    id              uuid PRIMARY KEY DEFAULT gen_random_uuid(),
    name            text NOT NULL,
    daily_cents     integer NOT NULL,
    deposit_cents   integer NOT NULL,
    stock           integer NOT NULL,
    available       integer NOT NULL,
    collected_cents bigint NOT NULL DEFAULT 0,
    version         bigint NOT NULL DEFAULT 1,
    created_at      timestamptz NOT NULL DEFAULT now()
);

-- The status goes from open to returned or cancelled. Prices are for all units, and fixed when the rental begins.
CREATE TABLE rentals (
    id            uuid PRIMARY KEY DEFAULT gen_random_uuid(),
    item_id       uuid NOT NULL REFERENCES items,
    customer      text NOT NULL,
    quantity      integer NOT NULL,
    days          integer NOT NULL,
    daily_cents   integer NOT NULL,
    deposit_cents integer NOT NULL,
    paid_cents    bigint NOT NULL DEFAULT 0,
    status        text NOT NULL DEFAULT 'open',
    created_at    timestamptz NOT NULL DEFAULT now()
);
CREATE INDEX ON rentals (item_id);

-- Also the outbox. The status goes from pending to settled. A refund has a negative amount.
CREATE TABLE payments (
    id           uuid PRIMARY KEY DEFAULT gen_random_uuid(),
    seq          bigserial UNIQUE,
    rental_id    uuid NOT NULL REFERENCES rentals,
    reason       text NOT NULL,
    amount_cents bigint NOT NULL,
    status       text NOT NULL DEFAULT 'pending',
    published_at timestamptz,
    leased_until timestamptz
);
CREATE INDEX ON payments (rental_id);
CREATE INDEX ON payments (seq) WHERE status = 'pending';

-- The answers to requests that had an Idempotency-Key.
CREATE TABLE requests (
    key         text PRIMARY KEY,
    fingerprint text NOT NULL,
    answer      text
);
