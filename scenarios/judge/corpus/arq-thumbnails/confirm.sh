#!/bin/sh
# A job ends while its state is being read.
# shellcheck source=../shared/confirm.sh
. "$(dirname "$0")/../shared/confirm.sh"
job=$(create kettle.jpg 200)
until [ "$(call "/$job" | jq -r .status)" = in_progress ]; do sleep 0.05; done
slow_redis "arq:in-progress:$job"
curl -s -o /dev/null -w '%{http_code}' "http://localhost:8000/thumbnails/$job" >"$SCRATCH/status" &
until_held_at_redis
mend_redis
wait
verdict "the answer" "$(cat "$SCRATCH/status")" 200
