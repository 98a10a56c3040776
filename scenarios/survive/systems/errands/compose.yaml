services:
  web:
    image: example/errands:latest
    ports: ["8000:8000"]
    volumes: ["data:/data"]
    restart: always
volumes: { data: {} }
