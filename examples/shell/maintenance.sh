#!/bin/sh
# SPDX-License-Identifier: MIT
#
# Keeps jobs out during a maintenance window. Jobs share the read lock NAME, and the operator takes its write lock.
#
#   maintenance.sh job NAME COMMAND...     runs the command, or exits with 75 during a window
#   maintenance.sh begin NAME TIME NOTE    waits for the running jobs, begins a window of TIME, and prints its token
#   maintenance.sh end TOKEN               ends the window early
set -eu

case ${1:-} in
job)
    name=${2:?}
    shift 2
    exec holdfast run -n -q -s "$name" -- "$@"
    ;;
begin) exec holdfast lock -x --lease "${3:?}" --note "${4:?}" "${2:?}" ;;
end) exec holdfast unlock "${2:?}" ;;
*)
    echo "usage: maintenance.sh job NAME COMMAND... | begin NAME TIME NOTE | end TOKEN" >&2
    exit 64
    ;;
esac
