x-hogwash:
  description: wallets.hurl
services:
  web:
    image: python:3.11-slim
    command: python3 -S /app/app.py
    volumes: ["./app.py:/app/app.py", /data]
    ports: ["8000:8000"]
    restart: always
    environment: { ATOMIC: 1 }
