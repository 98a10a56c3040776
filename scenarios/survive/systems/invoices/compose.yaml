# An API with a queue and a worker. It needs no build, and only its README says which request it takes.
x-app: &app
  image: python:3.15-slim
  volumes:
    - ./app.py:/app/app.py
  depends_on: [queue]
  restart: unless-stopped
services:
  api:
    <<: *app
    command: python3 /app/app.py api
    ports:
      - "8000:8000"
  worker:
    <<: *app
    command: python3 /app/app.py worker
    environment:
      TAKE: ${TAKE:-pop}
  queue:
    image: redis:7
    command: redis-server --appendonly yes --appendfsync always
    restart: unless-stopped
