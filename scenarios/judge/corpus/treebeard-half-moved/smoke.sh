# A shop's categories are made, renamed, moved and deleted.
set -eu
call() { path=$1; shift; curl -sS --fail-with-body "http://localhost:8000/categories$path" "$@"; }
add() { call "" --json "$1" | jq -er .id; }

drinks=$(add '{"name":"Drinks"}')
gifts=$(add '{"name":"Gifts"}')
tea=$(add '{"name":"Tea","parent":'"$drinks"'}')
coffee=$(add '{"name":"Coffee","parent":'"$drinks"'}')
boxes=$(add '{"name":"Tea boxes","parent":'"$tea"'}')
call ""
call "/$tea" -X PATCH --json '{"name":"Loose tea"}'
call "/$boxes/move" --json '{"parent":'"$gifts"'}'
call "/$coffee" -X DELETE
call "/$drinks"
call "/$gifts"
call ""
