services:
  migrate:
    image: python:3.11-slim
    command: python3 -S /app/migrate.py
    volumes: ["./migrate.py:/app/migrate.py", "./migrations:/app/migrations", "data:/data"]
  web:
    image: python:3.11-slim
    command: python3 -S /app/app.py
    volumes: ["./app.py:/app/app.py", "data:/data"]
    ports: ["8000:8000"]
    restart: always
    depends_on: { migrate: { condition: service_completed_successfully } }
volumes: { data: {} }
