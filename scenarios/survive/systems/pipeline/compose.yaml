# A producer, a stream of Redis, and a consumer that stores each order. `BUG=none` cures it; see app.py.
name: pipeline
x-redis: &redis
  image: redis:7
  restart: always
  command: redis-server --appendonly yes --appendfsync always
x-program: &program
  restart: always
  volumes: ["./app.py:/app/app.py"]
  environment: { BUG: "${BUG:-pending}" }
  depends_on: [broker, db]
services:
  broker: *redis
  db: *redis
  producer: { <<: *program, command: python3 -u /app/app.py producer }
  consumer: { <<: *program, command: python3 -u /app/app.py consumer }
