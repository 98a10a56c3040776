post() { path=$1 && shift && curl -sS -X POST "localhost:8000/$path" "$@"; }
made() { post "$1" | cut -d '"' -f 4; }
for _ in 1 2; do
  guest="Cookie: guest=$(made guests)"
  post basket -H "$guest"
  post pay -H "$guest"
done
curl -sS "localhost:8000/receipts/$(made receipts)"
post "books/$(made books)/entries" -d '{"title": "green tea"}'
