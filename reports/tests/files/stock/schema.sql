create table items (id int auto_increment primary key, pieces int, note blob);
insert into items (pieces) select 10 from seq_1_to_100000;
grant trigger on *.* to hogwash;
create table events select seq from seq_1_to_60000;
