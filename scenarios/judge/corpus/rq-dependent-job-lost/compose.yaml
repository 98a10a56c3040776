x-hogwash:
  traffic: sh smoke.sh
services:
  api:
    image: python:3.11
    working_dir: /app
    command: python3 -m gunicorn web:app --bind 0.0.0.0:8000 --threads 4
    volumes: [./app:/app]
    environment:
      REDIS_URL: redis://redis:6379
      PYTHONPATH: /app/vendor
    ports: ["8000:8000"]
    depends_on: [redis]
    restart: unless-stopped
  worker:
    image: python:3.11
    working_dir: /app
    command: python3 -m rq.cli worker --url redis://redis:6379
    volumes: [./app:/app]
    environment:
      REDIS_URL: redis://redis:6379
      PYTHONPATH: /app/vendor
    depends_on: [redis]
    restart: unless-stopped
  redis:
    image: redis:7
    command: redis-server --appendonly yes --appendfsync always
    volumes: [redis:/data]
    restart: unless-stopped
volumes:
  redis:
