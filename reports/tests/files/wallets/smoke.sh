jar=$(mktemp)
call() { path=$1 && shift && curl -sS -b "$jar" -c "$jar" -H "Origin: http://localhost:8000" "localhost:8000/$path" "$@"; }
call login -d '{"person":"ann","password":"kW4-correct-horse"}'
id=$(call wallets -d '{"title":"travel","tokens":100}' | tr -dc 0-9)
call "wallets/$id.json" -d '{"action":"spend","amount":3}'
call "wallets/$id.json" -d '{"action":"rename","title":"holidays"}'
call "wallets/$id.json"
call orders -d '{"cents":500}'
call refunds -d '{"cents":500}'
