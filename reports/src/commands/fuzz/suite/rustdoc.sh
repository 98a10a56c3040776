#!/bin/sh
# Stands in for rustdoc, and has it build each doctest apart and in turn. Its output then tells which program is which test.
case " $* " in *" --test "*) ;; *) exec REAL "$@" ;; esac
own=$(mktemp -d "$(dirname "$0")/doctests-XXXXXX") || exit
left=$# is_value=
while [ "$left" -gt 0 ]; do
  if [ "$1" = --test-args ]; then
    case $is_value$2 in
      --test-threads | --format | --color) is_value=value: ;;
      value:* | --test-threads=* | --format=* | --color=* | --show-output | --nocapture | --no-capture) is_value= ;;
      *) set -- "$@" "$1" "$2" ;;
    esac
    left=$((left - 2))
    shift 2
  else
    if [ "$1" = --crate-name ]; then printf %s "$2" >"$own/crate"; fi
    left=$((left - 1))
    set -- "$@" "$1"
    shift
  fi
done
# With `--show-output`, rustdoc merges no doctests.
ours='--show-output --test-threads=1 --format=pretty --color=never'
HOGWASH_DOCTESTS=$own REAL "$@" -Cstrip=debuginfo --test-args "$ours" >>"$own/output" && exit
grep -q '^test result: ' "$own/output" && exit
cat "$own/output"
exit 1
