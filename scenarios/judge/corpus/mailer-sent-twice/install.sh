#!/bin/sh
# shellcheck source=../shared/install.sh
. "$(dirname "$0")/../shared/install.sh"
host django
host mailer
python_packages Django==2.2.28 gunicorn==23.0.0 psycopg2-binary==2.9.10 lockfile==0.12.2 six==1.17.0
python_packages --no-deps "django-mailer==$(version)"
schema "python3 -m django migrate -v0"
