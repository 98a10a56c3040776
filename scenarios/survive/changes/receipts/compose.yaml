x-hogwash:
  description: requests.hurl
services:
  web:
    image: python:3.11-slim
    command: python3 -S /app/app.py web
    volumes: ["./app.py:/app/app.py"]
    ports: ["8000"]
    depends_on: [db]
    restart: always
  worker:
    image: python:3.11-slim
    command: python3 -S /app/app.py worker
    volumes: ["./app.py:/app/app.py"]
    depends_on: [db]
    restart: always
  db:
    image: postgres:15
    environment: { POSTGRES_HOST_AUTH_METHOD: trust }
    volumes: ["db:/var/lib/postgresql/data", "./schema.sql:/docker-entrypoint-initdb.d/schema.sql:ro"]
    restart: always
volumes: { db: {} }
