x-hogwash:
  description: requests.hurl
services:
  api:
    command: python3 -S /app/api.py
    volumes: ["./api.py:/app/api.py"]
    ports: ["8000"]
    depends_on: [db]
  db:
    image: postgres:15
    environment: { POSTGRES_HOST_AUTH_METHOD: trust }
    volumes: ["./schema.sql:/docker-entrypoint-initdb.d/schema.sql"]
