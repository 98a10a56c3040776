#!/bin/sh
# Two orders of one product are shipped at once.
# shellcheck source=../shared/confirm.sh
. "$(dirname "$0")/../shared/confirm.sh"
first=$(order ada '{"product":'"$tea"',"quantity":1}')
second=$(order bob '{"product":'"$tea"',"quantity":1}')
slow update partner_stockrecord
for number in "$first" "$second"; do call "/orders/$number/ship" -X POST >&2 & done
wait
verdict "tea in stock" "$(call /products | jq '.products[0].in_stock')" 33
