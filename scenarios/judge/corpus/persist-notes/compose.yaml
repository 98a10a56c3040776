x-hogwash:
  traffic: sh smoke.sh
services:
  api:
    image: node:20
    working_dir: /app
    command: node server.js
    volumes: [./app:/app, data:/data]
    environment:
      NOTES: /data/notes
    ports: ["8000:8000"]
    restart: unless-stopped
volumes:
  data:
