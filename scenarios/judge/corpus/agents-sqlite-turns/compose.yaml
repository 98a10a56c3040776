x-hogwash:
  traffic: sh smoke.sh
services:
  api:
    image: python:3.11
    working_dir: /app
    command: python3 -m uvicorn web:app --host 0.0.0.0 --port 8000
    volumes: [./app:/app, data:/data]
    environment:
      DATABASE: /data/chats.db
      PYTHONPATH: /app/vendor
      OPENAI_AGENTS_DISABLE_TRACING: "1"
    ports: ["8000:8000"]
    restart: unless-stopped
volumes:
  data:
