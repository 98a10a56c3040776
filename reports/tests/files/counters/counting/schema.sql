create table plain (id integer primary key, n int);
insert into plain values (1, 0);
