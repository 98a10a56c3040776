#!/bin/sh
# One reminder is changed twice at once.
# shellcheck source=../shared/confirm.sh
. "$(dirname "$0")/../shared/confirm.sh"
slow_redis standup
for minute in 10 20; do remind standup "$minute 9 * * 1-5" "Stand-up" >&2 & done
wait
mend_redis
verdict "upcoming stand-ups" "$(call /upcoming | jq 'map(select(.name == "standup")) | length')" 1
