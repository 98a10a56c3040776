x-hogwash:
  description: requests.hurl
services:
  web:
    image: python:3
    command: python3 -S /app/app.py
    volumes: [".:/app", "/data"]
    ports: ["8000:8000"]
    restart: always
