#!/bin/sh
# shellcheck source=../shared/install.sh
. "$(dirname "$0")/../shared/install.sh"
host django
host plans
python_packages Django==4.2.26 gunicorn==23.0.0 psycopg2-binary==2.9.10
python_packages django-countries==7.6.1 python-stdnum==2.1 zeep==4.3.2 swapper==1.4.0
python_packages --no-deps django-ordered-model==3.7.4 django-next-url-mixin==0.4.0 django-sequences==3.0 "django-plans==$(version)"
schema "python3 -m django migrate -v0; python3 -m django shell -c 'import seed'"
