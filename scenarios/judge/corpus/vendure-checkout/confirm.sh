#!/bin/sh
# Two guests pay for the same product at once.
# shellcheck source=../shared/confirm.sh
. "$(dirname "$0")/../shared/confirm.sh"
for guest in cy dee; do fill_in $guest 1 >&2; done
slow update stock_level
for guest in cy dee; do pay $guest >&2 & done
wait
verdict "tea allocated" "$(stock | jq '.stockLevels[0].stockAllocated')" 7
