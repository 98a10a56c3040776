# Two chats get messages. Their turns are listed, and one chat is cleared.
set -eu
call() { path=$1; shift; curl -sS --fail-with-body "http://localhost:8000/chats$path" "$@"; }
say() { call "/$1/messages" --json '{"role":"'"$2"'","content":"'"$3"'"}'; }

say tea user "How long does green tea steep?"
say tea assistant "About two minutes."
say tea user "And black tea?"
call /tea/messages
call /tea/turns
say trip user "Plan a day in Cologne."
call /trip/messages
call /trip -X DELETE
call /tea/messages
