# Two products are stocked and ordered. Two orders are shipped, and one is cancelled.
set -eu
call() { path=$1; shift; curl -sS --fail-with-body "http://localhost:8000$path" "$@"; }
order() { call /orders --json '{"email":"'"$1"'@example.com","lines":['"$2"']}' | jq -er .id; }

tea=$(call /products --json '{"title":"Green tea","sku":"T-1","price":"6.50","in_stock":40}' | jq -er .id)
mug=$(call /products --json '{"title":"Mug","sku":"M-1","price":"9.00","in_stock":15}' | jq -er .id)
first=$(order ada '{"product":'"$tea"',"quantity":2},{"product":'"$mug"',"quantity":1}')
call /products
call "/orders/$first/ship" -X POST
second=$(order bob '{"product":'"$tea"',"quantity":3}')
third=$(order cy '{"product":'"$mug"',"quantity":2}')
call "/orders/$second/ship" -X POST
call "/orders/$third/cancel" -X POST
call /orders
call /products
