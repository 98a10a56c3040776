# Runs the doctests of a crate, and reports each to hogwash as a fact.
break='
'
only=$HOGWASH_TESTS skipped=$HOGWASH_SKIP_TESTS
unset HOGWASH_TESTS HOGWASH_SKIP_TESTS

# NAME STEP DETAIL, of which the first and the last are JSON.
say() {
  printf '\036{"fact": "test", "name": %s, "step": "%s", "detail": %s}\n' "$1" "$2" "${3:-\"\"}" >&2
}

is_wanted() {
  case $break$skipped$break in *"$break$1$break"*) return 1 ;; esac
  case $break${only:-$1}$break in *"$break$1$break"*) ;; *) return 1 ;; esac
}

# NAME PROGRAM SHOULD_PANIC
run() {
  say "$1" begin
  "${0%/*}/$2"
  case $?,$3 in
    0,false) say "$1" pass ;;
    0,true) say "$1" fail '"it should panic, and has succeeded"' ;;
    101,true) say "$1" pass ;;
    101,false) say "$1" fail '"it panics"' ;;
    *) say "$1" fail '"its program has failed without a panic"' ;;
  esac
}

