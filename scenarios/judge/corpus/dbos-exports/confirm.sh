#!/bin/sh
# Enqueuing loses its connection before its last write.
# shellcheck source=../shared/confirm.sh
. "$(dirname "$0")/../shared/confirm.sh"
export PGDATABASE=app_dbos_sys
cut_at insert dbos.workflow_queue
create june >&2 || true
mend insert
sleep 10
verdict "exports that never start" "$(call "" | jq 'map(select(.status != "SUCCESS")) | length')" 0
