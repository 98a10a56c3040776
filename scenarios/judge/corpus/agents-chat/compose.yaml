x-hogwash:
  traffic: sh smoke.sh
services:
  api:
    image: python:3.11
    working_dir: /app
    command: python3 -m uvicorn web:app --host 0.0.0.0 --port 8000
    volumes: [./app:/app]
    environment:
      DATABASE_URL: postgresql://app:secret@db:5432/app
      PYTHONPATH: /app/vendor
      OPENAI_AGENTS_DISABLE_TRACING: "1"
    ports: ["8000:8000"]
    depends_on: [db]
    restart: unless-stopped
  db:
    image: postgres:15
    environment: { POSTGRES_USER: app, POSTGRES_PASSWORD: secret }
    volumes:
      - db:/var/lib/postgresql/data
      - ./schema.sql:/docker-entrypoint-initdb.d/schema.sql
    restart: unless-stopped
volumes:
  db:
