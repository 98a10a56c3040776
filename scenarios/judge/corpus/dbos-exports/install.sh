#!/bin/sh
# shellcheck source=../shared/install.sh
. "$(dirname "$0")/../shared/install.sh"
day=2025-05-15
host dbos
python_packages "dbos==$(version)" flask==3.1.0 gunicorn==23.0.0
echo "create table files (name text, content text);" >"$project/schema.sql"
