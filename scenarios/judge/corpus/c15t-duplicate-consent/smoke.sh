# Two visitors answer the cookie banner. One changes her mind later, and logs in.
set -eu
api=http://localhost:8000
call() { path=$1; shift; curl -sS --fail-with-body "$api$path" "$@"; }
# consent VISITOR MARKETING TIME
consent() {
  call /subjects --json '{"type":"cookie_banner","subjectId":"'"$1"'","domain":"shop.example.com",
    "preferences":{"necessary":true,"marketing":'"$2"'},"givenAt":'"$3"'}'
}

call /status
call /init
consent sub_2jv6z8n4q9 true 1700000000000
call /subjects/sub_2jv6z8n4q9
consent sub_7hk3m5p8w2 false 1700000060000
consent sub_2jv6z8n4q9 false 1700000120000
call /subjects/sub_2jv6z8n4q9 -X PATCH --json '{"externalId":"customer-17","identityProvider":"shop"}'
call /subjects/sub_7hk3m5p8w2 -X PATCH --json '{"externalId":"customer-18","identityProvider":"shop"}'
call "/consents/check?externalId=customer-17&type=cookie_banner"
call "/subjects?externalId=customer-17" -H "Authorization: Bearer sk_test_4f9a1c7e"
call /subjects/sub_2jv6z8n4q9
call /subjects/sub_7hk3m5p8w2
