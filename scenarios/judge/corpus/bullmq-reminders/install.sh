#!/bin/sh
# shellcheck source=../shared/install.sh
. "$(dirname "$0")/../shared/install.sh"
host bullmq
node_packages "bullmq@$(version)" express@5.1.0 ioredis@5.4.1
