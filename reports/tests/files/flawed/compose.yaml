x-program: &program
  image: python
  restart: ${RESTART:-always}
  volumes: ["./app.py:/app.py"]
  environment: { BUG: "${BUG:-}", USES: "${USES:-}" }

services:
  web:
    <<: *program
    command: python3 /app.py web
    ports: ["8000"]
    deploy: { replicas: "${REPLICAS:-1}" }
  db: { <<: *program, command: python3 /app.py store, profiles: [db] }
  cache: { <<: *program, command: python3 /app.py store, profiles: [cache] }
  worker: { <<: *program, command: python3 /app.py worker, profiles: [worker] }
  redis: { image: redis, restart: always, profiles: [redis] }
  lb:
    image: haproxy
    restart: always
    ports: ["80:80"]
    volumes: ["./haproxy.cfg:/usr/local/etc/haproxy/haproxy.cfg"]
    profiles: [lb]

x-hogwash:
  paths: / /about
  keys: 2
