services:
  api:
    environment: { CLIENT: "psql postgres://postgres@db -XAtc" }
    depends_on: [db]
  db:
    image: postgres:15
    environment: { POSTGRES_HOST_AUTH_METHOD: trust }
    volumes: ["./counting/schema.sql:/docker-entrypoint-initdb.d/1.sql", "./tls.sh:/docker-entrypoint-initdb.d/2.sh"]
    restart: always
