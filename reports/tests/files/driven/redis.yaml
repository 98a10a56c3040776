services:
  primary:
    image: redis:7
    command: redis-server --appendonly yes --appendfsync ${SYNC:-always}
  replica:
    image: redis:7
    command: redis-server --replicaof primary 6379
  adapter:
    image: python:3
    command: python3 -S /adapter.py
    volumes: ["./adapter.py:/adapter.py"]
    environment: ["BUG=${BUG:-}", "OFFERS=${OFFERS:-}"]

x-hogwash:
  client: adapter
