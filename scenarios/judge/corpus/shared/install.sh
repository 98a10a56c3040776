# What each case's `install.sh before|after DIR` is made of. DIR gets the compose file, the smoke test or recording, and app/.
set -eu
if [ $# -ne 2 ] || { [ "$1" != before ] && [ "$1" != after ]; }; then
  echo "usage: $0 before|after DIR" >&2
  exit 2
fi
side=$1
case=$(cd "$(dirname "$0")" && pwd)
corpus=${CORPUS:-$case/..}
cache=${CORPUS_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/hogwash-corpus}
# Dependencies are those of this day, so that a case stays the same.
day=2026-12-01
mkdir -p "$2/app" "$cache"
project=$(cd "$2" && pwd)
for file in "$case"/*.yaml "$case/smoke.sh" "$case/requests.hurl"; do
  [ ! -e "$file" ] || cp "$file" "$project"
done
rm -rf "$project/app/node_modules" "$project/app/vendor"

# The version that case.toml gives for this side.
version() { sed -n "s/^$side = \"\(.*\)\"/\1/p" "$case/case.toml"; }

# host NAME: the files of a host application.
host() { cp -R "$corpus/hosts/$1/." "$project/app"; }

cached() { echo "$cache/$(echo "$day $*" | sha256sum | cut -c1-16)"; }
link() { cp -alf "$1/." "$2" 2>/dev/null || cp -af "$1/." "$2"; }

# node_packages [OPTION] PACKAGE...: fills app/node_modules.
node_packages() {
  folder=$(cached npm "$@")
  if [ ! -e "$folder/done" ]; then
    npm install --prefix "$folder" --before "$day" --ignore-scripts --no-audit --no-fund --loglevel error "$@"
    touch "$folder/done"
  fi
  link "$folder/node_modules" "$project/app/node_modules"
}

# python_packages [OPTION] PACKAGE...: adds to app/vendor. Cases share what they install with equal calls.
python_packages() {
  python=${PYTHON:-python3}
  folder=$(cached "$python" "$@")
  [ -x "$cache/uv/bin/uv" ] || python3 -m pip install --quiet --target "$cache/uv" uv==0.9.5
  if [ ! -e "$folder/done" ]; then
    "$cache/uv/bin/uv" pip install --quiet --native-tls --python "$("$python" -c 'import sys; print(sys.executable)')" \
      --link-mode copy --exclude-newer "$day" --target "$folder/vendor" "$@"
    # Some packages have templates that only look like Python.
    "$python" -m compileall -qq --invalidation-mode unchecked-hash -x '/tests?/.*/' "$folder/vendor" || true
    touch "$folder/done"
  fi
  link "$folder/vendor" "$project/app/vendor"
}

# schema COMMAND: runs the migrations once, and keeps the database as schema.sql, with which PostgreSQL then starts.
schema() {
  : >"$project/schema.sql"
  "$corpus/shared/native.py" --only-stores "$project" sh -ec "cd app; $1; pg_dump --no-owner --file ../schema.sql"
}
