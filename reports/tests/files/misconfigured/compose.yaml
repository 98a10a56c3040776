name: misconfigured
x-hogwash: { client: web, target: api, rate: 2/s }
services:
  api:
    command: python3 -Su /app.py api
    restart: always
    ports: ["8000"]
    deploy: { replicas: 3 }
    environment: { STORE_HOST: store }
    volumes: ["./app.py:/app.py", "./limits.conf:/etc/api/limits.conf"]
  store:
    command: python3 -Su /app.py store
    restart: always
    volumes: ["./app.py:/app.py"]
