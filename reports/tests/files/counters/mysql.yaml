# MYSQL is a folder with the programs of MySQL 8.
services:
  api:
    environment: { CLIENT: "${MYSQL}/mysql --no-defaults -h db -u shop -pshop shop -Ne" }
    depends_on: [db]
  db:
    image: mysql:8
    command: ${MYSQL}/mysqld --no-defaults --user=root --datadir=/tables --init-file=/mysql.sql --performance-schema=0 --mysqlx=0
    x-hogwash: { setup: "${MYSQL}/mysqld --no-defaults --user=root --datadir=/tables --initialize-insecure" }
    volumes: ["./mysql.sql:/mysql.sql"]
    restart: always
