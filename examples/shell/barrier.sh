#!/bin/sh
# SPDX-License-Identifier: MIT
#
# Waits until all machines have arrived. Then either all of them exit with 0, or none does.
#
#   barrier.sh ROUND TIMEOUT THIS-MACHINE OTHER-MACHINE...
set -eu
[ $# -ge 4 ] || { echo "usage: barrier.sh ROUND TIMEOUT THIS-MACHINE OTHER-MACHINE..." >&2; exit 64; }
round=$1 timeout=$2 this=$3
shift 3

holdfast once -q --keep 1d "$round/arrived/$this" -- true

for machine; do # replaces each argument with the name of that machine's mark
    set -- "$@" "$round/arrived/$machine"
    shift
done
holdfast wait -q -w "$timeout" "$@" && verdict=pass || verdict=fail

# The first machine to get here stores its verdict, and the others get that one in place of their own.
verdict=$(holdfast once -q --keep 1d --result "$round/verdict" -- echo "$verdict")
[ "$verdict" = pass ]
