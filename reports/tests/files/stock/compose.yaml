x-hogwash:
  description: requests.hurl
  effects-within: 10s
services:
  web:
    image: python:3.11-slim
    command: python3 -S -m http.server 8000
    environment:
      SALE: ${SALE:-select pieces into @pieces from items where id = 7 for update}
    ports: ["8000:8000"]
    depends_on: [db]
  db:
    image: mariadb:10.11
    environment: { MARIADB_ALLOW_EMPTY_ROOT_PASSWORD: "yes", MARIADB_DATABASE: shop }
    volumes: ["./schema.sql:/docker-entrypoint-initdb.d/schema.sql"]
