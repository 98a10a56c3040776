#!/bin/sh
# shellcheck source=../shared/install.sh
. "$(dirname "$0")/../shared/install.sh"
host rq
python_packages flask==3.1.2 gunicorn==23.0.0 redis==4.6.0 click==8.1.8
python_packages --no-deps "rq==$(version)"
