x-hogwash:
  rules: rules.txt
  description: requests.hurl
  effects-within: 10s
services:
  web:
    image: python:3.11-slim
    command: python3 -S /app/web.py
    volumes: ["./web.py:/app/web.py", "data:/data"]
    environment:
      BUGS: ${BUGS:-none}
      CHARGES_URL: http://pay.example.com/charges
    ports: ["8000:8000"]
    restart: unless-stopped
volumes:
  data:
