#!/bin/sh
# SPDX-License-Identifier: MIT
#
# Makes Sentinel replace a master of Redis 7 or Valkey by a replica, and loses no lock and no mark.
#
#   OLD=redis://redis1 SENTINEL=redis://s1:26379 NAME=orders ./redis-sentinel.sh
#
# OLD is the master's URL, SENTINEL is the URL of one Sentinel, and NAME is the name by which that Sentinel knows the
# master. All replicas must be connected, because the Sentinel may choose any of them. The script checks its inputs and
# the replicas before it changes anything.
#
# The script makes the master refuse writes, lets the replicas catch up, and asks for the failover. If the replicas have
# not caught up after LIMIT seconds, by default 7, or if the Sentinel refuses, it lets the master take writes again and
# fails. Once the failover has begun, the script waits for up to 4 minutes until the old master is a replica or the
# Sentinel has given up, and ignores Ctrl-C meanwhile. If it sees neither, the old master goes on refusing writes,
# because there may be a new master.
#
# See README.md.
#
# shellcheck disable=SC2015 # in "A && B || C", C is meant to run if A or B fails
set -e
: "${OLD:?}" "${SENTINEL:?}" "${NAME:?}" "${LIMIT:=7}"
trap 'exit 1' HUP INT PIPE TERM
fail() { echo "$*" >&2; exit 1; }
refuse() { fail "Nothing was changed. $*"; }
allow() { end=$(($(date +%s) + $1)); }
timed() { left=$((end - $(date +%s))); [ "$left" -gt 0 ] && timeout --foreground "$left" "$@"; }
old() { timed redis-cli -e -u "$OLD" "$@"; }
sentinel() { timed redis-cli -e -u "$SENTINEL" SENTINEL "$1" "$NAME"; }
await() { until "$@"; do [ "$(date +%s)" -lt "$end" ] || return 1; sleep 0.1; done; }
offsets() { old INFO replication | sed -n "s/^$1\([0-9]*\).*/\1/p" | sort -n; }
has_role() { old INFO replication | grep -q "role:$1"; }
have_caught_up() { least=$(offsets 'slave.*offset=' | head -n 1); [ "${least:--1}" -ge "$position" ]; }
has_no_failover() { sentinel MASTER | grep -x -A 1 flags | grep -qx master; }
is_settled() { has_role slave || { has_no_failover && [ "$(sentinel GET-MASTER-ADDR-BY-NAME)" = "$address" ]; }; }
finish() {
    trap '' HUP INT PIPE TERM
    allow 240
    { [ -z "$asked" ] || await is_settled; } && old CONFIG SET min-replicas-to-write "$usual" ||
        fail "Check which server is the master, and then set min-replicas-to-write to $usual on the old one."
    old CONFIG REWRITE || true    # the Sentinels have saved the 1000, if the server has a configuration file
    has_role slave || fail "The switchover has failed. The old master takes writes again."
}

[ "$LIMIT" -ge 3 ] || refuse "LIMIT must be a number of seconds, at least 3."
allow "$LIMIT"
has_role master || refuse "OLD is no master, or does not answer."
id=$(old INFO server | sed -n 's/^run_id:\([0-9a-f]*\).*/\1/p')
sentinel MASTER | grep -qx "${id:?}" || refuse "SENTINEL does not answer, or does not know OLD by the name $NAME."
has_no_failover || refuse "The Sentinel takes the master for down, or is replacing it already."
asked='' address=$(sentinel GET-MASTER-ADDR-BY-NAME)
usual=$(old CONFIG GET min-replicas-to-write | tail -n 1)
[ "$usual" != 1000 ] || refuse "An earlier run has left min-replicas-to-write at 1000. Set its usual value first."
old CONFIG SET min-replicas-to-write "$usual" && old EVAL "return 'OK'" 1 holdfast_switchover ||
    refuse "The account of OLD needs CONFIG and EVAL."
position=$(offsets master_repl_offset:)
await have_caught_up || refuse "The master has no replica, or one is too far behind."

# Make the master refuse all writes, and check that it does.
allow "$LIMIT"
trap finish EXIT
old CONFIG SET min-replicas-to-write 1000
old EVAL "redis.call('DEL', KEYS[1])" 1 holdfast_switchover 2>&1 | grep NOREPLICAS

# Let all replicas catch up, and promote one of them.
position=$(offsets master_repl_offset:)
await have_caught_up
asked=yes
sentinel FAILOVER
