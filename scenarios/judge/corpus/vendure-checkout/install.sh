#!/bin/sh
# shellcheck source=../shared/install.sh
. "$(dirname "$0")/../shared/install.sh"
day=2026-12-28
host vendure
node_packages "@vendure/core@$(version)" pg@8.16.3
schema "node migrate.js"
