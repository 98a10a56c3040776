create database if not exists shop;
create database if not exists hogwash;
create user if not exists shop identified by 'shop', hogwash;
alter user shop require ssl;
grant all on *.* to shop, hogwash;
create table if not exists shop.plain(id int primary key, n int);
insert ignore into shop.plain values (1, 0);
