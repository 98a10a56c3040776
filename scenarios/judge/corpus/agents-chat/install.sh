#!/bin/sh
# shellcheck source=../shared/install.sh
. "$(dirname "$0")/../shared/install.sh"
day=2026-08-20
host agents
python_packages "openai-agents[sqlalchemy]==$(version)" fastapi uvicorn greenlet
schema "python3 migrate.py"
