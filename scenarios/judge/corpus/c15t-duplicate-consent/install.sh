#!/bin/sh
# shellcheck source=../shared/install.sh
. "$(dirname "$0")/../shared/install.sh"
host c15t
# npm searches for ever for versions of its optional peers.
node_packages --legacy-peer-deps "@c15t/backend@$(version)" @hono/node-server@1.19.5 kysely@0.28.8 pg@8.16.3
schema "node migrate.js"
