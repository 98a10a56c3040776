#!/bin/sh
# shellcheck source=../shared/install.sh
. "$(dirname "$0")/../shared/install.sh"
host better-auth
node_packages --legacy-peer-deps "better-auth@$(version)" pg@8.16.3
schema "node migrate.js"
