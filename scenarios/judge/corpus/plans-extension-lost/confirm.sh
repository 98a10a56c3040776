#!/bin/sh
# Two orders of one user are paid at once.
# shellcheck source=../shared/confirm.sh
. "$(dirname "$0")/../shared/confirm.sh"
days=$(call /me/ | jq .days_left)
first=$(order 1)
second=$(order 1)
slow update plans_userplan
for number in "$first" "$second"; do pay "$number" >&2 & done
wait
verdict "days added" "$(call /me/ | jq ".days_left - $days")" 60
