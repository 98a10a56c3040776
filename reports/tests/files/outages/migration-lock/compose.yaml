x-hogwash: {description: requests.hurl}
services:
  api:
    image: node:20
    command: node /app/app.js
    volumes: ["./app:/app"]
    environment: {FIXED: "${FIXED:-}", DB: "postgres://app:example@db/app"}
    ports: ["8000:8000"]
    depends_on: {db: {condition: service_healthy}}
    restart: always
  db:
    image: postgres:15
    environment: {POSTGRES_USER: app, POSTGRES_PASSWORD: example}
    healthcheck: {test: pg_isready -h 127.0.0.1 -U app, interval: 2s, retries: 30}
    restart: always
