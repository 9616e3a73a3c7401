#!/bin/sh
# SPDX-License-Identifier: MIT
#
# Runs a command, unless its last run on any machine has ended less than TIME ago.
#
#   pause.sh NAME TIME COMMAND...
set -eu
[ $# -ge 3 ] || { echo "usage: pause.sh NAME TIME COMMAND..." >&2; exit 64; }
name=$1 time=$2
shift 2

# --keep counts from the end of the run. With --tries 1, the store remembers a failure as well as a success.
exec holdfast once --keep "$time" --tries 1 "$name" -- "$@"
