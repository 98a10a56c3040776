# notify.sh STATUS CENTS URL: signs and sends a notification, as PayU does.
set -eu
body='{"order":{"status":"'"$1"'","totalAmount":"'"$2"'","currencyCode":"EUR"}}'
signature=$(printf %s "$body$PAYU_SECOND_KEY" | md5sum | cut -c1-32)
curl -sS --fail-with-body "$3" -H "OpenPayu-Signature: signature=$signature;algorithm=MD5" --json "$body"
