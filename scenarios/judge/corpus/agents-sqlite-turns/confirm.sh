#!/bin/sh
# The server is killed while it stores the place of a message in its chat.
# shellcheck source=../shared/confirm.sh
. "$(dirname "$0")/../shared/confirm.sh"
sqlite() { python3 -c 'import sqlite3, sys; print(*sqlite3.connect(sys.argv[1]).execute(sys.argv[2]).fetchone() or ())' "$DATABASE" "$1"; }
sqlite "create view endless as with recursive n(i) as (select 1 union all select i from n) select i from n"
sqlite "create trigger confirm before insert on message_structure begin select count(*) from endless; end"
say tea assistant "About four minutes." >&2 &
sleep 2
kill -KILL "$(ss -Hltnp 'sport = 8000' | sed 's/.*pid=\([0-9]*\).*/\1/')"
wait
verdict "messages without a place" "$(sqlite "select count(*) from agent_messages where id not in (select message_id from message_structure)")" 0
