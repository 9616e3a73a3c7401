#!/bin/sh
# SPDX-License-Identifier: MIT
#
# Moves the writes of a MySQL or MariaDB server to a direct replica that uses GTIDs, and loses no lock and no mark.
#
#   OLD='-h db1 -u root' NEW='-h db2 -u root' ./mysql.sh
#
# OLD and NEW are an administrator's options for the command mysql. The script first checks the accounts, and that NEW
# follows OLD. A long write would delay the switchover, so if the script finds one, it lists it and changes nothing.
#
# The script then makes OLD read-only, lets NEW catch up, and promotes NEW. If the first two steps fail, or take more
# than LIMIT seconds, it makes OLD writable again and fails. The default of 7 seconds suits the default lease. The
# promotion is never undone, because both servers might then take writes.
#
# Afterwards, make the clients' URL lead to NEW. See README.md.
#
# shellcheck disable=SC2015 # in "A && B || C", C is meant to run if A or B fails
# shellcheck disable=SC2086 # OLD and NEW are several words
set -e
: "${OLD:?}" "${NEW:?}" "${LIMIT:=7}"
trap 'exit 1' HUP INT PIPE TERM
fail() { echo "$*" >&2; exit 1; }
refuse() { fail "Nothing was changed. $*"; }
allow() { end=$(($(date +%s) + $1)); }
timed() { left=$((end - $(date +%s))); [ "$left" -gt 0 ] && timeout --foreground "$left" "$@"; }
old() { timed mysql $OLD -Nre "$1"; }
new() { timed mysql $NEW -Nre "$1"; }
field() { echo "$status" | sed -n "s/Master_/Source_/; s/Slave_/Replica_/; s/^ *$1: //p"; }
catch_up() {
    case $(old "SELECT VERSION()") in
    *MariaDB*) wait=MASTER_GTID_WAIT written=gtid_binlog_pos ;;
    *) wait=WAIT_FOR_EXECUTED_GTID_SET written=gtid_executed ;;
    esac
    position=$(old "SELECT @@global.$written") && [ "$(new "SELECT $wait('$position', $LIMIT)")" = 0 ]
}
undo() {
    trap '' HUP INT PIPE TERM
    allow 30
    old "SET GLOBAL read_only = OFF" || fail "The old server may still be read-only. Turn its read_only off."
    fail "The switchover has failed at $step. The old server is writable again."
}

[ "$LIMIT" -ge 3 ] || refuse "LIMIT must be a number of seconds, at least 3."
allow "$LIMIT"
[ "$(old "SELECT @@log_bin AND NOT @@read_only")" = 1 ] ||
    refuse "OLD is read-only, has no binary log, or does not answer."
status=$(timed mysql $NEW -Ee "SHOW REPLICA STATUS") ||
    refuse "NEW does not answer, or its account is no administrator."
[ "$(field Replica_IO_Running) $(field Replica_SQL_Running)" = "Yes Yes" ] || refuse "NEW is no running replica."
[ "$(field Source_Server_Id)" = "$(old "SELECT @@server_id")" ] &&
    old "SHOW BINLOG EVENTS IN '$(field Source_Log_File)' FROM $(field Read_Source_Log_Pos) LIMIT 1" >/dev/null ||
    refuse "NEW is the replica of another server than OLD, or the account of OLD is no administrator."
# These statements change nothing, but need the same privileges as the switchover.
old "SET GLOBAL read_only = @@read_only" &&
    new "START REPLICA; FLUSH LOCAL ERROR LOGS; SET GLOBAL read_only = @@read_only" ||
    refuse "OLD and NEW must name an administrator."
catch_up || refuse "NEW gets no GTIDs from OLD, or is too far behind."
allow "$LIMIT"
long=$(old "SELECT trx_mysql_thread_id, trx_query FROM information_schema.innodb_trx
            WHERE trx_query IS NOT NULL AND trx_tables_locked > 0 AND trx_started < NOW() - INTERVAL 2 SECOND")
[ -z "$long" ] || refuse "Wait for these statements, or end them with KILL: $long"

step="the wait for writes and table locks"
trap undo EXIT
allow "$LIMIT"
old "SET lock_wait_timeout = $((LIMIT - 2)); SET GLOBAL read_only = ON"

step="the wait for the replica"
catch_up

trap 'fail "The promotion is not confirmed. The old server stays read-only, so check the new one now."' EXIT
allow "$LIMIT"
new "STOP REPLICA; RESET REPLICA ALL; SET GLOBAL read_only = OFF"
trap - EXIT
