# Ada founds an organization, and invites Bob and Cy. Bob joins, and Cy declines.
set -eu
api=http://localhost:8000/api/auth
jars=$(mktemp -d)
get() { curl -sS --fail-with-body -b "$jars/$1" "$api/$2"; }
post() { curl -sS --fail-with-body -b "$jars/$1" -c "$jars/$1" -H "Origin: http://localhost:8000" --json "$3" "$api/$2"; }
invite() { post ada organization/invite-member '{"email":"'"$1"'@example.com","role":"member","organizationId":"'"$2"'"}'; }

for name in ada bob cy; do
  post $name sign-up/email '{"name":"'$name'","email":"'$name'@example.com","password":"a-long-password"}'
done
club=$(post ada organization/create '{"name":"Tea club","slug":"tea-club"}' | jq -er .id)
post ada organization/update '{"organizationId":"'"$club"'","data":{"name":"The tea club"}}'
for_bob=$(invite bob "$club" | jq -er .id)
for_cy=$(invite cy "$club" | jq -er .id)
get ada "organization/list-invitations?organizationId=$club"
member=$(post bob organization/accept-invitation '{"invitationId":"'"$for_bob"'"}' | jq -er .member.id)
post cy organization/reject-invitation '{"invitationId":"'"$for_cy"'"}'
post ada organization/update-member-role '{"organizationId":"'"$club"'","memberId":"'"$member"'","role":"admin"}'
get bob organization/list
get ada "organization/list-members?organizationId=$club"
