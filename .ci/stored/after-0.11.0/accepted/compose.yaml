name: cache
services:
  db: { image: redis, restart: always, command: redis-server --appendonly no }
x-hogwash: { draw: false, rate: 1/s }
