x-hogwash:
  traffic: curl -sf localhost:8000/visits -d page=home && curl -sf localhost:8000/visits -d page=home
  effects-within: 5s
services:
  api:
    image: example/visits
    working_dir: /app
    command: COMMAND
    volumes: ["./app:/app", "data:/data"]
    environment: { PYTHONPATH: /app/site-packages }
    ports: ["8000"]
    depends_on: [redis]
    restart: unless-stopped
  redis:
    image: redis:7
    command: redis-server --appendonly yes --appendfsync always
    volumes: ["redis:/data"]
    restart: unless-stopped
volumes:
  data:
  redis:
