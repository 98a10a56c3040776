# What each case's `confirm.sh DIR` is made of. It starts the installed case with real processes, and runs its smoke.sh,
# if any, whose functions and variables the case then uses. The last line begins with "bug:" or "right:".
set -eu
if [ -z "${CONFIRMING:-}" ]; then
  case=$(cd "$(dirname "$0")" && pwd)
  CONFIRMING=1 exec "${CORPUS:-$case/..}/shared/native.py" "${1:?usage: $0 DIR}" sh "$case/confirm.sh"
fi
# shellcheck source=/dev/null
[ ! -e smoke.sh ] || . ./smoke.sh >"$SCRATCH/smoke.log"

sql() { psql -qAt -v ON_ERROR_STOP=1 -c "$1"; }

# before EVENT TABLE STATEMENT: the database runs STATEMENT before each such write.
before() {
  sql "create or replace function confirm_$1() returns trigger language plpgsql as \$\$ begin $3; return null; end \$\$;
       create trigger confirm_$1 before $1 on $2 execute function confirm_$1()"
}

# slow EVENT TABLE [CONDITION]: each such write starts two seconds late.
slow() { before "$1" "$2" "if ${3:-true} then perform pg_sleep(2); end if"; }

# cut_at EVENT TABLE: each such write loses its connection.
cut_at() { before "$1" "$2" "perform pg_terminate_backend(pg_backend_pid()); perform pg_sleep(1)"; }

# mend EVENT: ends `slow` or `cut_at`.
mend() { sql "set client_min_messages = warning; drop function confirm_$1 cascade"; }

# Returns once a slow write waits.
until_held() {
  until [ "$(sql "select count(*) from pg_stat_activity where wait_event = 'PgSleep'")" -gt 0 ]; do sleep 0.05; done
}

# slow_redis TEXT: commands that contain TEXT reach Redis two seconds late.
slow_redis() { echo "$1" >"$SCRATCH/slow"; }
until_held_at_redis() { until [ -e "$SCRATCH/held" ]; do sleep 0.05; done; }
mend_redis() { rm "$SCRATCH/slow"; }

until_listening() { until [ -n "$(ss -Hltn "sport = $1")" ]; do sleep 0.05; done; }

# verdict WHAT FOUND RIGHT
verdict() {
  echo
  if [ "$2" = "$3" ]; then echo "right: $1: $2"; else echo "bug: $1: $2, not $3"; fi
}
