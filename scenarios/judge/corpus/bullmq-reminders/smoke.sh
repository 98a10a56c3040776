# Three reminders are set. One is moved to another time, and one deleted.
set -eu
call() { path=$1; shift; curl -sS --fail-with-body "http://localhost:8000$path" "$@"; }
remind() { call "/reminders/$1" -X PUT --json '{"pattern":"'"$2"'","text":"'"$3"'"}'; }

remind standup "30 9 * * 1-5" "Stand-up in the kitchen"
remind invoices "0 8 2 * *" "Send the invoices"
remind plants "0 17 * * 5" "Water the plants"
call /reminders
remind standup "45 9 * * 1-5" "Stand-up in the garden"
call /reminders/plants -X DELETE
call /reminders
call /upcoming
