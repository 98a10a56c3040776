services:
  worker:
    command: [bash, -c, "while redis-cli -h redis brpop jobs 0; do python3 -Sc 1/0; done"]
    depends_on: [redis]
    restart: always
  redis:
    image: redis:7
