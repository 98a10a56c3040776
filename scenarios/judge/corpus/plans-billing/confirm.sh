#!/bin/sh
# One payment is reported twice at once.
# shellcheck source=../shared/confirm.sh
. "$(dirname "$0")/../shared/confirm.sh"
number=$(order 1)
slow update plans_userplan
for _ in 1 2; do pay "$number" >&2 & done
wait
verdict invoices "$(sql "select count(*) from plans_invoice where order_id = $number and type = 1")" 1
