create table sessions (cookie text primary key, person text, seen timestamptz);
create table wallets (id int generated always as identity primary key, person text, title text, tokens int, tags text[] default '{"a \"b\"",NULL}');
create table audit (wallet int references wallets, note jsonb, at timestamptz default now());
create table orders (id serial primary key, cents int, euros numeric generated always as (cents / 100.0) stored, state text default 'pending');
create table events (id serial primary key, path text);
create table totals (tokens int, at timestamptz default now());
