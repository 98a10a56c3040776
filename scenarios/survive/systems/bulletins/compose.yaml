x-hogwash:
  description: requests.hurl
  effects-within: 20s
x-app: &app
  image: python:3.11-slim
  environment:
    BUG: ${BUG:-none}
  volumes: ["./app.py:/app/app.py", "data:/data"]
  restart: always
services:
  web:
    <<: *app
    command: python3 -S /app/app.py web
    ports: ["8000:8000"]
  worker:
    <<: *app
    command: python3 -S /app/app.py worker
    deploy: { replicas: 2 }
volumes: { data: {} }
