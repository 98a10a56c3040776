#!/bin/sh
# shellcheck source=../shared/install.sh
. "$(dirname "$0")/../shared/install.sh"
host django
host oscar
python_packages Django==3.2.25 gunicorn==23.0.0 psycopg2-binary==2.9.10 setuptools==75.8.0 pillow==11.3.0 Babel==2.17.0 \
  django-extra-views==0.13.0 django-haystack==3.2.1 django-treebeard==4.4 purl==1.6 phonenumberslite==9.0.10 \
  django-phonenumber-field==5.2.0 django-tables2==2.3.4 django-widget-tweaks==1.5.0
python_packages --no-deps "django-oscar==$(version)"
schema "python3 -m django migrate -v0; python3 -m django shell -c 'import seed'"
