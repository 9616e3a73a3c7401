#!/bin/sh
# SPDX-License-Identifier: MIT
#
# Moves the writes of a PostgreSQL server to its streaming standby, and loses no lock and no mark.
#
#   OLD=postgresql://postgres@db1/shop NEW=postgresql://postgres@db2/shop ./postgresql.sh
#
# OLD and NEW are a superuser's URLs for the two servers. The script first checks the accounts, and that NEW follows
# OLD. If it finds a long transaction, such as a report or a dump, it lists that transaction and changes nothing. With
# END_TRANSACTIONS=yes, it ends long transactions instead.
#
# The script then makes OLD read-only, lets NEW catch up, and promotes NEW. If the first two steps fail, or take more
# than LIMIT seconds, it makes OLD writable again and fails. The default of 7 seconds suits the default lease. The
# promotion is never undone, because both servers might then take writes.
#
# Afterwards, make the clients' URL lead to NEW. See README.md.
#
# shellcheck disable=SC2015 # in "A && B || C", C is meant to run if A or B fails
set -e
: "${OLD:?}" "${NEW:?}" "${LIMIT:=7}"
trap 'exit 1' HUP INT PIPE TERM
fail() { echo "$*" >&2; exit 1; }
refuse() { fail "Nothing was changed. $*"; }
allow() { end=$(($(date +%s) + $1)); }
timed() { left=$((end - $(date +%s))); [ "$left" -gt 0 ] && timeout --foreground "$left" "$@"; }
old() { timed psql -qAtX -c "$1" "$OLD"; }
new() { timed psql -qAtX -c "$1" "$NEW"; }
await() { until [ "$("$@")" = t ]; do timed sleep 0.1 || return 1; done; }
drain() {
    now=$(old "SELECT now()") || return 1
    earlier="FROM pg_stat_activity WHERE backend_type = 'client backend' AND xact_start < '$now'"
    [ "$END_TRANSACTIONS" = yes ] && ending="now() > '$now'::timestamptz + '2 s'" || ending=false
    await old "SELECT count(CASE WHEN $ending THEN pg_terminate_backend(pid) ELSE true END) = 0 $earlier"
}
undo() {
    trap '' HUP INT PIPE TERM
    allow 30
    old "ALTER SYSTEM RESET default_transaction_read_only" && old "SELECT pg_reload_conf()" ||
        fail "The old server may still be read-only. Reset its default_transaction_read_only."
    fail "The switchover has failed at $step. The old server is writable again."
}

[ "$LIMIT" -ge 3 ] || refuse "LIMIT must be a number of seconds, at least 3."
allow "$LIMIT"
[ "$(old "SHOW transaction_read_only")" = off ] || refuse "OLD is read-only, or does not answer."
[ "$(new "SELECT pg_is_in_recovery()")" = t ] || refuse "NEW is no standby, or does not answer."
[ "$(old "SHOW is_superuser") $(new "SHOW is_superuser")" = "on on" ] || refuse "OLD and NEW must name a superuser."
id=$(new "SELECT system_identifier FROM pg_control_system()")
position=$(new "SELECT pg_last_wal_replay_lsn()")
[ "$(old "SELECT system_identifier = $id AND pg_current_wal_lsn() >= '$position' FROM pg_control_system()")" = t ] ||
    refuse "NEW is the standby of another server than OLD."
position=$(old "SELECT pg_current_wal_flush_lsn()")
await new "SELECT pg_last_wal_replay_lsn() >= '$position' FROM pg_stat_wal_receiver" ||
    refuse "NEW is not streaming from OLD, or is too far behind."

allow "$LIMIT"
drain || {
    allow "$LIMIT"
    old "SELECT pid, usename, datname, xact_start, query $earlier" >&2
    refuse "Wait for these transactions, or set END_TRANSACTIONS=yes."
}

step="the wait for open transactions"
trap undo EXIT
allow "$LIMIT"
old "ALTER SYSTEM SET default_transaction_read_only = on"
old "SELECT pg_reload_conf()"
await old "SELECT current_setting('default_transaction_read_only')::bool"
drain

step="the wait for the standby"
position=$(old "SELECT pg_switch_wal()")
await new "SELECT pg_last_wal_replay_lsn() >= '$position'"
new "ALTER SYSTEM RESET default_transaction_read_only"    # an earlier switchover may have set it
new "SELECT pg_reload_conf()"

trap 'fail "The promotion is not confirmed. The old server stays read-only, so check the new one now."' EXIT
allow "$LIMIT"
[ "$(new "SELECT pg_promote()")" = t ]
trap - EXIT
