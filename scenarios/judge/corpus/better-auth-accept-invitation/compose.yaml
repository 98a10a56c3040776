x-hogwash:
  traffic: sh smoke.sh
services:
  api:
    image: node:20
    working_dir: /app
    command: node server.js
    volumes: [./app:/app]
    environment:
      DATABASE_URL: postgresql://app:secret@db:5432/app
      BETTER_AUTH_URL: http://localhost:8000
      BETTER_AUTH_SECRET: 7c1f0b6e52a94d38b1e7f3a09c5d2846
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
