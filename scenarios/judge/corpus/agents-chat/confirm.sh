#!/bin/sh
# Two messages are taken back at once.
# shellcheck source=../shared/confirm.sh
. "$(dirname "$0")/../shared/confirm.sh"
slow delete agent_messages
for _ in 1 2; do call /tea/undo -X POST >&2 & done
wait
verdict "messages left" "$(call /tea/messages | jq length)" 1
