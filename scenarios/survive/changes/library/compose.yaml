x-hogwash:
  description: smoke.hurl
  rollout: rolling
x-app: &app
  image: python:3.11
  working_dir: /app
  volumes: ["./app:/app"]
  environment:
    DJANGO_SETTINGS_MODULE: settings
    SECRET_KEY: example-secret-key
    PGHOST: db
    PGPASSWORD: example-password
    GUNICORN_CMD_ARGS: --bind 0.0.0.0:8000
services:
  migrate:
    <<: *app
    command: /usr/bin/python3 -m django migrate
    depends_on:
      db: {condition: service_healthy}
  api:
    <<: *app
    command: /usr/bin/gunicorn wsgi
    ports: ["8000"]
    depends_on:
      migrate: {condition: service_completed_successfully}
    restart: unless-stopped
  db:
    image: postgres:15
    environment: {POSTGRES_USER: library, POSTGRES_PASSWORD: example-password, POSTGRES_DB: library}
    healthcheck: {test: pg_isready -h 127.0.0.1 -U library, interval: 1s}
    restart: unless-stopped
