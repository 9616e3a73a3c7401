#!/bin/sh
# SPDX-License-Identifier: MIT
#
# Runs a command, but lets all machines together start it at most CALLS times a second.
#
#   rate-limit.sh NAME CALLS COMMAND...
set -eu
[ $# -ge 3 ] || { echo "usage: rate-limit.sh NAME CALLS COMMAND..." >&2; exit 64; }
name=$1 calls=$2
shift 2

# A permit stays taken for a second after it was acquired, even if the command exits sooner.
exec holdfast run --permits "$calls" --at-least 1s "$name" -- "$@"
