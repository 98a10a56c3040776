services:
  primary:
    image: redis:7
    command: redis-server --appendonly yes --appendfsync ${SYNC:-everysec}
  replica:
    image: redis:7
    command: redis-server --replicaof primary 6379
  adapter:
    build: .

x-hogwash:
  client: adapter
  converge: 90s # A replica of Redis needs a minute to notice that its primary has lost power.
