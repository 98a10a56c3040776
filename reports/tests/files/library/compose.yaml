x-hogwash:
  description: requests.hurl
  target: web
  effects-within: 10s
services:
  web:
    image: python:3.11-slim
    command: python3 /app/web.py
    volumes: ["./web.py:/app/web.py"]
    environment:
      BUGS: ${BUGS:-none}
      PYTHONPATH: ${PYTHONPATH:-}
    ports: ["8000:8000"]
    depends_on: [db, objects, search]
    restart: unless-stopped
  db:
    image: mongo
    restart: unless-stopped
  objects:
    image: debian
    command: minio server /data
    environment: { MINIO_ROOT_USER: library, MINIO_ROOT_PASSWORD: shelf-and-ladder }
    restart: unless-stopped
  search:
    image: debian
    command: meilisearch --db-path /data --dump-dir /dumps --http-addr 0.0.0.0:7700 --no-analytics
    environment: { MEILI_MASTER_KEY: card-catalogue-0123 }
    restart: unless-stopped
