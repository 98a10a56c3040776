x-hogwash:
  description: requests.hurl
  outside: payu.yaml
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
      PAYU_URL: http://payu.example.com/
      PAYU_SECOND_KEY: second-key-of-the-test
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
