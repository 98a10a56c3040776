x-hogwash:
  description: smoke.hurl
  rollout: rolling
x-app: &app
  image: debian:12
  working_dir: /app
  volumes: ["./app:/app"]
  environment:
    DATABASE_URL: postgres://shop:example-password@db/shop?sslmode=disable
    CURRENCY: EUR
services:
  migrate:
    <<: *app
    command: sql-migrate up
    depends_on:
      db: {condition: service_healthy}
  api:
    <<: *app
    command: /app/shop
    ports: ["8000"]
    depends_on:
      migrate: {condition: service_completed_successfully}
    restart: unless-stopped
  db:
    image: postgres:15
    environment: {POSTGRES_USER: shop, POSTGRES_PASSWORD: example-password, POSTGRES_DB: shop}
    healthcheck: {test: pg_isready -h 127.0.0.1 -U shop, interval: 1s}
    restart: unless-stopped
