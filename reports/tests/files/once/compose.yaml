x-hogwash:
  description: requests.hurl
services:
  web:
    image: python:3.11-slim
    command: python3 -S /app/app.py
    volumes: ["./app.py:/app/app.py"]
    ports: ["8000:8000"]
    depends_on: [redis]
    restart: always
  redis:
    image: redis:7
