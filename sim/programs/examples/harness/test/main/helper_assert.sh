# What an SDK does. Usage: assert always|sometimes MESSAGE COMMAND...
assert() {
  kind=$1 message=$2 && shift 2
  "$@" && holds=true || holds=false
  printf '{"antithesis_assert": {"hit": true, "must_hit": true, "assert_type": "%s", "id": "%s", "message": "%s", "condition": %s}}\n' \
    "$kind" "$message" "$message" "$holds" >> "$ANTITHESIS_OUTPUT_DIR/sdk.jsonl"
}
