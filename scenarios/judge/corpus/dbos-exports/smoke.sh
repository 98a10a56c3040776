# Five exports are ordered, and looked at when they are done.
set -eu
call() { path=$1; shift; curl -sS --fail-with-body "http://localhost:8000/exports$path" "$@"; }
create() { call "" --json '{"name":"'"$1"'.csv","rows":["tea,2","mug,1"]}' | jq -er .id; }

first=$(create january)
sleep 3
call "/$first"
for month in february march april; do create $month; done
last=$(create may)
sleep 3
call "/$last"
call ""
