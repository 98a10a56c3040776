x-hogwash: {description: requests.hurl}
services:
  api:
    image: python:3.11-slim
    command: gunicorn --chdir /app -b :8000 app:app
    volumes: ["./app:/app", "data:/data"]
    environment: {FIXED: "${FIXED:-}", TZ: UTC}
    ports: ["8000:8000"]
    restart: always
volumes: {data: {}}
