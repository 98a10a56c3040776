# Rents out equipment. Celery workers charge and refund through an outside payment service.
x-app: &app
  build: .
  restart: unless-stopped
  environment:
    BUG: ${BUG:-none}
    DATABASE_URL: postgresql://rentals:secret@db/rentals
    BROKER_URL: redis://broker
    CACHE_URL: redis://cache
    PAYMENT_URL: https://api.pay.example
  depends_on:
    db: { condition: service_healthy }
    broker: { condition: service_healthy }
    cache: { condition: service_started }

services:
  lb:
    image: nginx:1.22
    ports:
      - "8080:80"
    volumes:
      - ./nginx.conf:/etc/nginx/conf.d/default.conf:ro
    depends_on:
      - api
    restart: unless-stopped
  api:
    <<: *app
    command: uvicorn app.api:app --host 0.0.0.0 --port 8000 --timeout-graceful-shutdown 8 --no-access-log
    healthcheck:
      test: [CMD, python, -c, "import socket; socket.create_connection(('127.0.0.1', 8000), 2)"]
      interval: 10s
    deploy:
      replicas: 2
  worker:
    <<: *app
    command: celery -A app.worker worker --pool solo --without-gossip --without-mingle --without-heartbeat
    deploy:
      replicas: 2
  db:
    image: postgres:15
    environment:
      POSTGRES_USER: rentals
      POSTGRES_PASSWORD: secret
    volumes:
      - db:/var/lib/postgresql/data
      - ./schema.sql:/docker-entrypoint-initdb.d/schema.sql:ro
    healthcheck:
      test: pg_isready -h 127.0.0.1 -U rentals
      interval: 2s
      retries: 30
    restart: unless-stopped
  broker:
    image: redis:7
    command: [redis-server, --save, "", --appendonly, "yes", --appendfsync, always]
    volumes:
      - broker:/data
    healthcheck:
      test: [CMD, redis-cli, ping]
      interval: 2s
      retries: 30
    restart: unless-stopped
  cache:
    image: redis:7
    command: [redis-server, --save, "", --appendonly, "no", --maxmemory, 64mb, --maxmemory-policy, allkeys-lru]
    restart: unless-stopped

volumes:
  db:
  broker:
