#!/bin/sh
# A known visitor's browser sends one consent twice at once.
# shellcheck source=../shared/confirm.sh
. "$(dirname "$0")/../shared/confirm.sh"
known=$(sql "select count(*) from consent")
slow insert consent
for _ in 1 2; do consent sub_7hk3m5p8w2 true 1700000180000 >&2 & done
wait
verdict "new consents" "$(sql "select count(*) - $known from consent")" 1
