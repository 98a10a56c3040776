x-hogwash:
  traffic: sh smoke.sh
services:
  api:
    image: node:20
    working_dir: /app
    command: node server.js
    volumes: [./app:/app]
    environment:
      REDIS_URL: redis://redis:6379
    ports: ["8000:8000"]
    depends_on: [redis]
    restart: unless-stopped
  worker:
    image: node:20
    working_dir: /app
    command: node worker.js
    volumes: [./app:/app]
    environment:
      REDIS_URL: redis://redis:6379
    depends_on: [redis]
    restart: unless-stopped
  redis:
    image: redis:7
    command: redis-server --appendonly yes --appendfsync always
    volumes: [redis:/data]
    restart: unless-stopped
volumes:
  redis:
