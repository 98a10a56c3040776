create table notes (id serial primary key, text text not null);
create table entries (id serial primary key, cents int not null, receipt int);
create table payments (id serial primary key, cents int not null, number int not null);
create table orders (id serial primary key, state text not null);
create table events (id serial primary key, text text not null);
create table wallet (id int primary key, cents int not null, has_bonus boolean not null);
insert into wallet values (1, 900, false);
