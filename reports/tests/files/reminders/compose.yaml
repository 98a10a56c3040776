x-hogwash:
  description: requests.hurl
  effects-within: 35s
services:
  web:
    image: python:3.11-slim
    command: python3 -S /app/app.py web
    volumes: ["./app.py:/app/app.py"]
    environment:
      BUGS: ${BUGS:-none}
      NOTICES_URL: http://post.example.com/notices
    ports: ["8000"]
    deploy: { replicas: 2 }
    depends_on: [redis]
    restart: unless-stopped
  redis:
    image: redis:7
    command: redis-server --appendonly yes --appendfsync always
    restart: unless-stopped
