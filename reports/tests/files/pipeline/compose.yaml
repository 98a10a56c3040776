x-hogwash:
  description: requests.hurl
  effects-within: 10s
services:
  broker:
    image: nats:2
    command: -js -sd /data
  worker:
    image: python:3.11-slim
    command: python3 -S /app/orders.py work
    volumes: ["./orders.py:/app/orders.py", "data:/data"]
    environment:
      BUGS: ${BUGS:-none}
    depends_on: [broker]
    restart: unless-stopped
volumes:
  data:
