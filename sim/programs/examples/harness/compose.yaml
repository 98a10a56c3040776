# A harness for Antithesis: a server, and a container with a test template that drives it.
services:
  db:
    image: redis:7
    command: redis-server --appendonly yes --appendfsync ${SYNC:-everysec}
  workload:
    image: redis:7
    entrypoint: /opt/antithesis/test/v1/main/helper_setup.sh
    volumes: ["./test:/opt/antithesis/test/v1"]
    depends_on: [db]
