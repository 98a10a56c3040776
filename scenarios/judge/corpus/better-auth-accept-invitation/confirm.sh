#!/bin/sh
# Bob accepts one invitation twice at once.
# shellcheck source=../shared/confirm.sh
. "$(dirname "$0")/../shared/confirm.sh"
choir=$(post ada organization/create '{"name":"Choir","slug":"choir"}' | jq -er .id)
invitation=$(invite bob "$choir" | jq -er .id)
slow update invitation
for _ in 1 2; do post bob organization/accept-invitation '{"invitationId":"'"$invitation"'"}' >&2 & done
wait
verdict members "$(get ada "organization/list-members?organizationId=$choir" | jq .total)" 2
