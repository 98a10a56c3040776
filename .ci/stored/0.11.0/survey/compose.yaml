# The manual's smallest application: it stores an order, and charges it at an outside provider. It needs no build.
# Among its bugs: it retries a charge without an idempotency key, and a crash leaves an order without its charge.
services:
  api:
    image: python:3.11-slim
    command: python3 /app/api.py
    volumes:
      - ./api.py:/app/api.py
    environment:
      CHARGES_URL: http://pay.example.com/charges
    ports:
      - "8000:8000"
    depends_on: [redis]
    restart: unless-stopped
  redis:
    image: redis:7
    command: redis-server --appendonly yes --appendfsync always
    restart: unless-stopped
x-hogwash:
  description: requests.hurl
