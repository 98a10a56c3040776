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
      DATABASE_SSL: "false"
      HTTP_PORT: 8000
      CHECK_VERSION: "false"
      SEND_TELEMETRY: "false"
      LOG_LEVEL: warn
      INIT_ADMIN_API_TOKENS: "*:*.4f9a1c7e5b2d"
      NODE_ENV: production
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
