# Ada signs up, gives her address, and buys a month. Then she adds a year.
set -eu
site=http://localhost:8000
jar=$(mktemp)
call() { path=$1; shift; curl -sS --fail-with-body -b "$jar" -c "$jar" "$site$path" "$@"; }
order() { basename "$(call "/plan/order/extend/new/$1/" -d '' -w '%header{location}')"; }
pay() { curl -sS --fail-with-body -d '' "$site/payments/$1/paid/"; }

call /sign-up/ -d "name=ada&email=ada@example.com&password=a-long-password"
call /plan/billing/ -d "name=Ada+Ltd&street=Ringstrasse+5&zipcode=50667&city=Cologne&country=DE"
call /plan/pricing/
month=$(order 1)
pay "$month"
call "/plan/order/$month/"
call /me/
year=$(order 2)
pay "$year"
call /plan/order/
call /plan/account/
call /me/
