x-hogwash:
  description: requests.hurl
x-app: &app
  image: python:3.11-slim
  environment: { BUG: "${BUG:-db}", FIXED: "${FIXED:-}", BROKER: "amqp://guest:guest@broker" }
  volumes: ["./app.py:/app/app.py"]
  depends_on: [db]
  deploy: { replicas: 2 }
  restart: always
services:
  proxy:
    image: nginx
    volumes: ["./site.conf:/etc/nginx/conf.d/default.conf"]
    ports: ["80:80"]
    depends_on: [api]
    restart: always
  api: { <<: *app, command: python3 /app/app.py api }
  db:
    image: postgres:15
    environment: { POSTGRES_PASSWORD: example }
  worker: { <<: *app, command: python3 /app/app.py worker, depends_on: [db, broker], profiles: [jobs] }
  broker: { image: "rabbitmq:3", profiles: [jobs] }
