echo "host replication all all password" >>"$PGDATA/pg_hba.conf"
psql -U app -c "CREATE TABLE products (id serial PRIMARY KEY, title text); INSERT INTO products (title) VALUES ('black tea')"
