# Three reports are ordered. One is renamed, and one deleted.
set -eu
call() { path=$1; shift; curl -sS --fail-with-body "http://localhost:8000/reports$path" "$@"; }
create() { call "" --json '{"title":"'"$1"'"}' | jq -er .id; }

sales=$(create Sales)
sleep 2
call "/$sales"
stock=$(create Stock)
sleep 2
call "/$stock" -X PATCH --json '{"title":"Stock in May"}'
returns=$(create Returns)
sleep 2
call "/$sales" -X DELETE
call "/$stock"
call "/$returns"
