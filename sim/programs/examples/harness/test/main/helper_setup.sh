#!/bin/sh
until redis-cli -h db PING; do sleep 1; done
echo '{"antithesis_setup": {"status": "complete"}}' >> "$ANTITHESIS_OUTPUT_DIR/sdk.jsonl"
exec sleep infinity
