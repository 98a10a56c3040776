x-hogwash:
  description: smoke.hurl
  rollout: rolling
x-app: &app
  image: python:3.11
  working_dir: /app
  volumes: ["./app:/app"]
  environment:
    DATABASE_URL: postgresql://tasks:example-password@db/tasks
    GUNICORN_CMD_ARGS: --bind 0.0.0.0:8000
services:
  migrate:
    <<: *app
    command: /usr/bin/python3 -m alembic upgrade head
    depends_on:
      db: {condition: service_healthy}
  api:
    <<: *app
    command: /usr/bin/gunicorn api:app
    ports: ["8000"]
    depends_on:
      migrate: {condition: service_completed_successfully}
    restart: unless-stopped
  db:
    image: postgres:15
    environment: {POSTGRES_USER: tasks, POSTGRES_PASSWORD: example-password, POSTGRES_DB: tasks}
    healthcheck: {test: pg_isready -h 127.0.0.1 -U tasks, interval: 1s}
    restart: unless-stopped
