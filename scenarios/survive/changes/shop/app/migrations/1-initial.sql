-- +migrate Up
CREATE TYPE status AS ENUM ('open', 'paid');
CREATE TABLE products (sku text PRIMARY KEY, cents integer NOT NULL);
CREATE TABLE customers (id serial PRIMARY KEY, name text NOT NULL, email text NOT NULL);
CREATE TABLE orders (
    id serial PRIMARY KEY,
    customer_id integer NOT NULL REFERENCES customers,
    sku text NOT NULL REFERENCES products,
    quantity integer NOT NULL,
    cents integer NOT NULL,
    status status NOT NULL DEFAULT 'open',
    note text NOT NULL DEFAULT ''
);
INSERT INTO products VALUES ('tea', 450), ('mug', 1200);
