x-hogwash:
  description: requests.hurl
  effects-within: 10s
services:
  web:
    image: python:3.11-slim
    command: python3 -S /app/web.py
    volumes: ["./web.py:/app/web.py", "data:/data"]
    environment:
      BUGS: ${BUGS:-none}
      JOURNAL: ${JOURNAL:-wal}
    ports: ["8000:8000"]
    depends_on: [mail]
    restart: unless-stopped
  mail:
    image: axllent/mailpit
    ports: ["8025:8025"]
volumes:
  data:
