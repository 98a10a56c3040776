#!/bin/sh
# PayU's first notification arrives after its second.
# shellcheck source=../shared/confirm.sh
. "$(dirname "$0")/../shared/confirm.sh"
echo "127.0.0.1 payu.example.com" >>"$SCRATCH/hosts"
python3 app/fake_payu.py &
until_listening 80
order=$(curl -sS --fail-with-body http://localhost:8000/orders --json '{"item":"Green tea","total":"12.00","email":"ada@example.com"}' | jq .id)
token=$(sql "select token from shop_payment where id = $order")
for status in COMPLETED PENDING; do sh app/notify.sh "$status" 1200 "http://localhost:8000/payments/process/$token/" >&2; done
verdict "status of the order" "$(curl -sS "http://localhost:8000/orders/$order" | jq -r .status)" confirmed
