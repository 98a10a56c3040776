x-hogwash:
  effects-within: 10s
services:
  web:
    image: python:3.11-slim
    command: python3 /app/web.py
    volumes: ["./web.py:/app/web.py", "./schema.graphql:/app/schema.graphql", "data:/data"]
    environment:
      BUGS: ${BUGS:-none}
      PYTHONPATH: ${PYTHONPATH:-}
    ports: ["8000:8000"]
    restart: unless-stopped
volumes:
  data:
