#!/bin/sh
# shellcheck source=/dev/null
. /opt/antithesis/test/v1/main/helper_assert.sh
answer=$(timeout 2 redis-cli -h db INCR orders 2>&1)
assert sometimes "An order fails" [ -n "${answer##[0-9]*}" ]
case $answer in [0-9]*) echo "$answer" >> /tmp/confirmed ;; esac
