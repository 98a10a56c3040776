x-hogwash:
  description: requests.hurl
  target: api
services:
  api:
    command: python3 -S /app/api.py
    volumes: ["./counting:/app", /data]
    ports: ["8000"]
    restart: always
