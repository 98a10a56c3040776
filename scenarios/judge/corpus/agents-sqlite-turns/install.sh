#!/bin/sh
# shellcheck source=../shared/install.sh
. "$(dirname "$0")/../shared/install.sh"
day=2026-06-30
host agents-sqlite
python_packages "openai-agents==$(version)" fastapi uvicorn
