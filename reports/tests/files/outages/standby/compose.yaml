x-hogwash: {description: requests.hurl}
x-app: &app
  image: python:3.11-slim
  volumes: ["./app:/app"]
  working_dir: /app
  environment: {FIXED: "${FIXED:-}", HOOK: "http://hooks.example.com/products"}
  depends_on: {db: {condition: service_healthy}}
  restart: always
services:
  api: {<<: *app, command: "gunicorn -b :8000 app:app", ports: ["8000:8000"]}
  worker: {<<: *app, command: celery -A app.jobs worker -P solo --without-gossip --without-mingle --without-heartbeat}
  redis: {image: "redis:7", restart: always}
  standby:
    image: postgres:15
    environment: {PGPASSWORD: example}
    command: sh -c "[ -d /tmp/pg ] || pg_basebackup -h db -U app -D /tmp/pg -R -c fast -N; exec postgres -D /tmp/pg -k /tmp -h '*'"
    depends_on: {db: {condition: service_healthy}}
    restart: always
  db:
    image: postgres:15
    environment: {POSTGRES_USER: app, POSTGRES_PASSWORD: example}
    healthcheck: {test: pg_isready -h 127.0.0.1 -U app, interval: 2s, retries: 30}
    restart: always
    volumes: ["./init.sh:/docker-entrypoint-initdb.d/init.sh"]
