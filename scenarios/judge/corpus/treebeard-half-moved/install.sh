#!/bin/sh
# shellcheck source=../shared/install.sh
. "$(dirname "$0")/../shared/install.sh"
host django
host treebeard
python_packages Django==5.2.8 gunicorn==23.0.0 psycopg2-binary==2.9.10
python_packages --no-deps "django-treebeard==$(version)"
schema "python3 -m django migrate -v0 --run-syncdb"
