x-hogwash:
  traffic: sh smoke.sh
  effects-within: 10s
services:
  api:
    image: python:3.11-slim
    command: python3 -S /app/api.py
    volumes: ["./api.py:/app/api.py"]
    environment:
      BUGS: ${BUGS:-none}
      BANK_URL: http://bank.example.com/charges
    ports: ["8000"]
    depends_on: [db]
    restart: unless-stopped
  db:
    image: postgres:15
    environment: { POSTGRES_HOST_AUTH_METHOD: trust }
    volumes: ["./schema.sql:/docker-entrypoint-initdb.d/schema.sql"]
    restart: unless-stopped
