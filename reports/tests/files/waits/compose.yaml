services:
  web:
    image: python
    command: python3 /app/web.py
    ports: ["80:8000"]
    volumes: [".:/app"]
    environment: { PGHOST: db, PGUSER: postgres }
  db:
    image: postgres

x-hogwash:
  keys: 2
  rate: 4/s
