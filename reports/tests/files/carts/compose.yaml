x-hogwash:
  description: requests.hurl
  effects-within: 10s
services:
  web: &app
    image: python:3.11-slim
    command: python3 -S /app/app.py web
    volumes: ["./app.py:/app/app.py"]
    environment:
      BUGS: ${BUGS:-none}
    ports: ["8000:8000"]
    depends_on: [redis]
    restart: unless-stopped
  worker:
    <<: *app
    command: python3 -S /app/app.py worker
    ports: []
  redis:
    image: redis:7
    command: redis-server --appendonly yes --appendfsync always
    restart: unless-stopped
