x-service: &service
  build: .
  restart: always

services:
  api:
    <<: *service
    ports: ["80:8000"]
    environment:
      STORE_HOST: files
    depends_on:
      store: { condition: service_healthy }
    x-hogwash:
      restart: systemd
      next: python3 notes.py api --forgetful
  store:
    <<: *service
    container_name: files
    command: python3 notes.py store
    environment: ["SYNC=${SYNC:-yes}"]
    healthcheck:
      test: ["CMD", "test", "-e", "/run/secrets/key"]
    secrets: [key]

x-hogwash:
  http-register: POST /auth/register
  http-login: POST /auth/login
  http-create: POST /notes
  http-read: GET /notes/{id}
  http-write: PUT /notes/{id}
  http-body: '{"title": "{value}"}'
  keys: 5

secrets:
  key: { content: secret }
