#!/bin/sh
# Two machines, each with its own folder for locks, send the queue at once.
# shellcheck source=../shared/confirm.sh
. "$(dirname "$0")/../shared/confirm.sh"
python3 -u -W ignore -m smtpd -n -c DebuggingServer 127.0.0.1:1025 >"$SCRATCH/mails" &
until_listening 1025
curl -sS --fail-with-body http://localhost:8000/invitations --json '{"email":"ada@example.com"}' >&2
slow insert mailer_messagelog
send() { (cd app && TMPDIR=$(mktemp -d -p "$SCRATCH") python3 -m django send_mail >&2); }
send &
first=$!
send
wait "$first"
verdict "mails to Ada" "$(grep -c 'To: ada@' "$SCRATCH/mails")" 1
