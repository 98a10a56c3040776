#!/bin/sh
# Copying a flag loses its connection before the strategies are copied.
# shellcheck source=../shared/confirm.sh
. "$(dirname "$0")/../shared/confirm.sh"
cut_at insert feature_strategies
call "$flags/checkout-mobile/clone" --json '{"name":"checkout-tv"}' >&2 || true
mend insert
verdict "copies without their strategy" "$(sql "select count(*) from features where name = 'checkout-tv'
  and name not in (select feature_name from feature_strategies)")" 0
