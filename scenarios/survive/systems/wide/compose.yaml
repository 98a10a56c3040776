# A correct application with five writing operations for each of KINDS tables, to measure how a survey grows.
x-hogwash:
  traffic: sh smoke.sh ${KINDS:-10}
services:
  api:
    image: python:3.11-slim
    command: python3 -S /app/api.py
    volumes: ["./api.py:/app/api.py"]
    environment:
      KINDS: ${KINDS:-10}
    ports: ["8000"]
    depends_on: [db]
    restart: unless-stopped
  db:
    image: postgres:15
    environment: { POSTGRES_HOST_AUTH_METHOD: trust }
    restart: unless-stopped
