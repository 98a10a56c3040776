#!/bin/sh
# A long and a short text are saved at once, up to 200 times. The note is read when both are done.
# shellcheck source=../shared/confirm.sh
. "$(dirname "$0")/../shared/confirm.sh"
note=http://localhost:8000/notes/shopping
for _ in $(seq 200); do
  curl -s --parallel --parallel-immediate -X PUT --json '{"text":"Green tea, milk and a loaf of bread"}' "$note" \
    --next -X PUT --json '{"text":"Green tea"}' "$note" >/dev/null 2>&1
  status=$(curl -s -o /dev/null -w '%{http_code}' "$note")
  [ "$status" = 200 ] || break
done
cat "$NOTES"/* >&2
verdict "status of the note" "$status" 200
