x-hogwash:
  traffic: sh smoke.sh
services:
  api:
    image: python:3.11
    working_dir: /app
    command: python3 web.py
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
    command: python3 -m arq worker.Settings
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
