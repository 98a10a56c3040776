#!/bin/sh
# shellcheck source=../shared/install.sh
. "$(dirname "$0")/../shared/install.sh"
host arq
python_packages aiohttp==3.12.15 redis==4.3.6 click==8.1.8 typing-extensions==4.15.0
python_packages --no-deps "arq==$(version)"
