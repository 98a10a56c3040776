x-hogwash:
  description: rabbitmq.hurl
services:
  worker:
    command: sh /app/consume.sh rabbitmq
  broker:
    image: rabbitmq:3.13
    command: rabbitmq-server
    environment: { RABBITMQ_DEFAULT_USER: shop, RABBITMQ_DEFAULT_PASS: secret }
