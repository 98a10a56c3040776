#!/bin/sh
# Gives each message of the queue `credits` to credit.py.
python3 -S /app/credit.py </dev/null
while :; do
  case $1 in
  redis) redis-cli -h broker blpop credits 0 | tail -n 1 | python3 -S /app/credit.py ;;
  rabbitmq) amqp-consume -u amqp://shop:secret@broker -q credits -d -- python3 -S /app/credit.py ;;
  esac
  sleep 1
done
