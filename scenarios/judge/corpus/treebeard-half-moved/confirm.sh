#!/bin/sh
# A move loses its connection after its first write.
# shellcheck source=../shared/confirm.sh
. "$(dirname "$0")/../shared/confirm.sh"
before update catalog_category "if current_query() like '%numchild%' then perform pg_terminate_backend(pg_backend_pid()); perform pg_sleep(1); end if"
call "/$boxes/move" --json '{"parent":'"$tea"'}' >&2 || true
mend update
verdict "categories in the tree" "$(call "" | jq '[.. | .id? // empty] | length')" 4
