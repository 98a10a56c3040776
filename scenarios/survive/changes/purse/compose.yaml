x-hogwash:
  description: requests.hurl
  outside: true
services:
  web:
    image: python:3.11-slim
    command: python3 -S /app/app.py
    volumes: ["./app.py:/app/app.py"]
    ports: ["8000"]
    depends_on: [db, cache]
    restart: always
  cache:
    image: redis:7
    restart: always
  db:
    image: postgres:15
    environment: { POSTGRES_HOST_AUTH_METHOD: trust }
    volumes: ["db:/var/lib/postgresql/data", "./schema.sql:/docker-entrypoint-initdb.d/schema.sql:ro"]
    restart: always
volumes: { db: {} }
