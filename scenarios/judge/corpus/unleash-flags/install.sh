#!/bin/sh
# shellcheck source=../shared/install.sh
. "$(dirname "$0")/../shared/install.sh"
host unleash
node_packages --legacy-peer-deps "unleash-server@$(version)"
schema "node migrate.js"
