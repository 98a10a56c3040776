#!/bin/sh
# shellcheck source=../shared/install.sh
. "$(dirname "$0")/../shared/install.sh"
host c15t
# The newest versions of two peers contradict each other, and npm would search for ever.
node_packages --legacy-peer-deps "@c15t/backend@$(version)" @hono/node-server@1.19.5 kysely@0.28.8 pg@8.16.3 \
  @standard-community/standard-json@0.3.5 @standard-community/standard-openapi@0.2.9 quansync@0.2.11
schema "node migrate.js"
