x-hogwash:
  description: smoke.hurl
  rollout: rolling
x-app: &app
  image: ruby:3.1
  working_dir: /app
  volumes: ["./app:/app"]
  environment:
    DATABASE_URL: postgres://notes:example-password@db/notes
    APP_ENV: production
    SESSION_SECRET: 0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef
services:
  api:
    <<: *app
    command: /usr/bin/ruby app.rb
    ports: ["8000"]
    depends_on:
      db: {condition: service_healthy}
    restart: unless-stopped
  db:
    image: postgres:15
    environment: {POSTGRES_USER: notes, POSTGRES_PASSWORD: example-password, POSTGRES_DB: notes}
    healthcheck: {test: pg_isready -h 127.0.0.1 -U notes, interval: 1s}
    restart: unless-stopped
