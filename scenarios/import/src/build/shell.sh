#!/bin/bash
# Runs the script $2 for the stage in the folder $1. It starts no program by itself: for each, it sends the words to hogwash
# (shell.rs), and evaluates the answer. Descriptor 71 takes requests, 72 has answers, and 73 is a lock for pipelines.
# shellcheck disable=SC2034,SC2317,SC2329 # Scripts and answers use them.
__root=$1 __script=$2
shift 2

__ask() {
  local IFS=$'\n' __name __variables=()
  for __name in $(compgen -e); do __variables+=("$__name=${!__name-}"); done
  read -r -u 73 __name
  printf '%s\0' "$PWD" $# "$@" ${#__variables[@]} "${__variables[@]}" >&71
  IFS= read -r -d '' -u 72 __answer || __answer='builtin exit 1'
  echo >&73
}
__do() {
  local __answer
  __ask "$@"
  # Within `builtin eval`, `set -e` would end the shell even if this is a condition.
  builtin eval "$__answer || return"
}

command_not_found_handle() { __do run "$@"; }
for __name in . [ cd command eval hash kill pushd source test trap type; do
  builtin eval "function $__name { __do run '$__name' \"\$@\"; }"
done
exec() { [[ $# = 0 ]] || { __do run "$@"; exit; }; }

# A program with a path never reaches the handler above, so it becomes a function just before it would start.
__look() {
  [[ ${FUNCNAME[1]-} != __ask && ${BASH_COMMAND%% *} = *[/\$=\`]* ]] || return 0
  local __answer
  __ask look "$BASH_COMMAND"
  builtin eval "$__answer"
}
__catch() {
  [[ ${1-} = */* ]] || return 0
  [[ $1 != *[!-_./+@[:alnum:]]* ]] || { __do skip "$BASH_COMMAND"; return 1; }
  builtin eval "function $1 { __do run $1 \"\$@\"; }"
}

readonly EXECIGNORE='*'
shopt -s extdebug
set -o noclobber
builtin trap '__look "$@"' DEBUG
builtin eval "$__script"
