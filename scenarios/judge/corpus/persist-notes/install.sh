#!/bin/sh
# shellcheck source=../shared/install.sh
. "$(dirname "$0")/../shared/install.sh"
host persist
node_packages "node-persist@$(version)" express@5.1.0
