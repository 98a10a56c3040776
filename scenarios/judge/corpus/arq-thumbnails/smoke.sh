# Five thumbnails are ordered, and their states are asked for.
set -eu
call() { path=$1; shift; curl -sS --fail-with-body "http://localhost:8000/thumbnails$path" "$@"; }
create() { call "" --json '{"picture":"'"$1"'","width":'"$2"'}' | jq -er .id; }

first=$(create teapot.jpg 200)
call "/$first"
sleep 3
call "/$first"
for width in 100 400 800; do create mug.jpg $width; done
last=$(create spoon.jpg 200)
sleep 3
call "/$last"
