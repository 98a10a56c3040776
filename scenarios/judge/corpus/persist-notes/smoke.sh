# Two notes are written. One is changed, and one deleted.
set -eu
call() { path=$1; shift; curl -sS --fail-with-body "http://localhost:8000/notes$path" "$@"; }
save() { call "/$1" -X PUT --json '{"text":"'"$2"'"}'; }

save shopping "Green tea, milk and a loaf of bread"
save trip "Book the train to Cologne"
call /shopping
call ""
save shopping "Green tea"
call /shopping
call /trip -X DELETE
call ""
