x-hogwash:
  description: redis.hurl
  effects-within: 20s
services:
  web:
    image: python:3.11-slim
    command: python3 -S -m http.server 8000
    ports: ["8000:8000"]
  worker:
    image: python:3.11-slim
    command: sh /app/consume.sh redis
    volumes: [".:/app", "data:/data"]
    environment:
      BUGS: ${BUGS:-none}
    restart: unless-stopped
  broker:
    image: redis:7
    command: redis-server --appendonly yes --appendfsync always
volumes:
  data:
