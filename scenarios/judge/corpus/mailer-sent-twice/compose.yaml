x-hogwash:
  description: requests.hurl
services:
  api:
    image: python:3.11
    working_dir: /app
    command: python3 -m gunicorn wsgi --bind 0.0.0.0:8000 --threads 4
    volumes: [./app:/app]
    environment:
      DATABASE_URL: postgresql://app:secret@db:5432/app
      PYTHONPATH: /app/vendor
      DJANGO_SETTINGS_MODULE: settings
      EMAIL_HOST: mail
    ports: ["8000"]
    deploy: { replicas: 2 }
    depends_on: [db, mail]
    restart: unless-stopped
  mail:
    image: axllent/mailpit
  db:
    image: postgres:15
    environment: { POSTGRES_USER: app, POSTGRES_PASSWORD: secret }
    volumes:
      - db:/var/lib/postgresql/data
      - ./schema.sql:/docker-entrypoint-initdb.d/schema.sql
    restart: unless-stopped
volumes:
  db:
