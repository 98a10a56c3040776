create table orders (id serial primary key, item text not null);
create table jobs (id serial primary key, order_id int not null, state text not null default 'queued');
create table receipts (id serial primary key, order_id int not null);
