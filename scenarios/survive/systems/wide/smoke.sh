# Each kind gets a row, which is changed, read and deleted.
send() { curl -sS --fail -X "$1" "localhost:8000/$2" -H Content-Type:application/json -d "$3"; }
for kind in $(seq "$1" | tr 0-9 a-j); do
  send POST "kind_$kind" '{"title": "green tea"}'
  send PUT "kind_$kind/1" '{"title": "black tea"}'
  send POST "kind_$kind/1/vote" '{}'
  send POST "kind_$kind/1/close" '{}'
  curl -sS "localhost:8000/kind_$kind/1"
  send DELETE "kind_$kind/1" '{}'
done
