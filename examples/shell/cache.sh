#!/bin/sh
# SPDX-License-Identifier: MIT
#
# Prints a file. If it is older than MINUTES, one caller first replaces it with the output of COMMAND.
#
#   cache.sh FILE MINUTES COMMAND...
# shellcheck disable=SC2016 # the inner shells expand the variables
set -eu
[ $# -ge 3 ] || { echo "usage: cache.sh FILE MINUTES COMMAND..." >&2; exit 64; }
export CACHE_FILE="$1" CACHE_MINUTES="$2"
shift 2

is_fresh='find "$CACHE_FILE" -mmin -"$CACHE_MINUTES" | grep -q .'

# The holder checks the age again, because another caller may have just finished.
sh -c "$is_fresh" || holdfast run -n -q -E 0 "cache/$CACHE_FILE" -- \
    sh -c "$is_fresh"' || holdfast guard replace "$CACHE_FILE" -- "$@"' sh "$@"
cat "$CACHE_FILE"
