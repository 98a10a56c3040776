# @run web: mariadb -h db -u root shop -e "begin; $SALE; update items set pieces = @pieces - 1 where id = 7; commit"
# @run web: mariadb -h db -u root -D shop -e "delete from items where id = 8; insert into items (note) values (x'ff'); insert into events values (0)"
