#!/bin/sh
# The first job ends while the second is being registered as its dependent.
# shellcheck source=../shared/confirm.sh
. "$(dirname "$0")/../shared/confirm.sh"
until [ "$(call "/$returns" | jq -r .state)" = published ]; do sleep 1; done
slow_redis rq:deferred
late=$(create Late)
mend_redis
sleep 8
verdict "the report's state" "$(call "/$late" | jq -r .state)" published
