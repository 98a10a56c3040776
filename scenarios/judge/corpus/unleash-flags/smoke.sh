# A flag gets a strategy and a tag, is switched on, copied, and archived.
set -eu
call() { path=$1; shift; curl -sS --fail-with-body -H "Authorization: *:*.4f9a1c7e5b2d" "http://localhost:8000/api/admin$path" "$@"; }
flags=/projects/default/features
rollout() { echo '{"name":"flexibleRollout","constraints":[],"parameters":{"rollout":"'"$1"'","stickiness":"default","groupId":"checkout"}}'; }

call $flags --json '{"name":"checkout","type":"release","description":"The new checkout"}'
strategy=$(call $flags/checkout/environments/development/strategies --json "$(rollout 25)" | jq -er .id)
call $flags/checkout/environments/development/on -X POST
call "$flags/checkout/environments/development/strategies/$strategy" -X PUT --json "$(rollout 50)"
call /features/checkout/tags --json '{"type":"simple","value":"payments"}'
call $flags/checkout
call $flags/checkout/clone --json '{"name":"checkout-mobile"}'
call $flags/checkout-mobile -X PATCH --json '[{"op":"replace","path":"/description","value":"For the app"}]'
call $flags/checkout-mobile
call $flags/checkout/environments/development/off -X POST
call $flags/checkout -X DELETE
call $flags
