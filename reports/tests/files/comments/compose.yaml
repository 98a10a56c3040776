x-hogwash:
  description: requests.hurl
  effects-within: 10s
x-app: &app
  image: python:3.11-slim
  environment: { BUGS: "${BUGS:-none}" }
  volumes: ["./app.py:/app/app.py", "data:/data"]
services:
  migrate:
    <<: *app
    command: python3 -S /app/app.py migrate
  web:
    <<: *app
    command: python3 -S /app/app.py web
    ports: ["8000:8000"]
    depends_on: &migrated { migrate: { condition: service_completed_successfully } }
    restart: always
  worker:
    <<: *app
    command: python3 -S /app/app.py worker
    depends_on: *migrated
    restart: always
volumes:
  data:
