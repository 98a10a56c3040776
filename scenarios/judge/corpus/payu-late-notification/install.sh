#!/bin/sh
# shellcheck source=../shared/install.sh
. "$(dirname "$0")/../shared/install.sh"
host django
host payu
python_packages Django==5.2.8 gunicorn==23.0.0 psycopg2-binary==2.9.10
python_packages requests==2.32.5 phonenumberslite==9.0.15
python_packages --no-deps django-phonenumber-field==8.3.0 django-payments==4.1.0 "django-payments-payu==$(version)"
schema "python3 -m django migrate -v0 --run-syncdb"
