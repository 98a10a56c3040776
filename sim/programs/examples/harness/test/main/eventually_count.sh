#!/bin/sh
# shellcheck source=/dev/null
. /opt/antithesis/test/v1/main/helper_assert.sh
until [ "$(redis-cli -h db PING 2>&1)" = PONG ]; do sleep 1; done
touch /tmp/confirmed
assert always "Each confirmed order is counted" [ "$(redis-cli -h db INCRBY orders 0)" -ge "$(wc -l < /tmp/confirmed)" ]
