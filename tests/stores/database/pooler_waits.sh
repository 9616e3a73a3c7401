#!/usr/bin/env bash
# SPDX-License-Identifier: MIT
#
# How long a free name waits for its next holder behind PgBouncer in transaction mode: eight commands run under one
# lock, round after round. Prints the median and the longest time from the end of one command to the start of the next.
#
#   pooler_waits.sh BUILD [ROUNDS]
#
# Uses BUILD/tests/lib/with_store, and measures BUILD/cli/holdfast or the absolute path in $HOLDFAST.
set -euo pipefail
build=$(cd "$1" && pwd)
rounds=${2:-30}
holdfast=${HOLDFAST:-$build/cli/holdfast}

# The script creates a folder and reruns itself there under with_store, with the server's URL as the third argument.
if [ $# -lt 3 ]; then
    self=$(cd "$(dirname "$0")" && pwd)/$(basename "$0")
    folder=$(mktemp -d /tmp/holdfast-pooler-XXXXXX)
    trap 'rm -rf "$folder"' EXIT
    chmod 755 "$folder"
    cd "$folder"
    "$build/tests/lib/with_store" postgresql "$self" "$build" "$rounds" @URL@
    exit
fi
folder=$PWD
trap 'kill "$pooler" 2>/dev/null || true' EXIT
port=${3##*127.0.0.1:}
port=${port%%/*}
pooler_port=$(python3 -c 'import socket; s = socket.socket(); s.bind(("127.0.0.1", 0)); print(s.getsockname()[1])')
cat >"$folder/ini" <<END
[databases]
postgres = host=127.0.0.1 port=$port dbname=postgres
[pgbouncer]
listen_addr = 127.0.0.1
listen_port = $pooler_port
unix_socket_dir =
auth_type = trust
auth_file = $folder/users
pool_mode = transaction
default_pool_size = 3
END
echo '"app" ""' >"$folder/users"
as=()
[ "$(id -u)" != 0 ] || as=(setpriv --reuid=nobody --regid=nogroup --clear-groups)
PATH=$PATH:/usr/sbin "${as[@]}" pgbouncer -q "$folder/ini" 2>"$folder/log" &
pooler=$!
sleep 1
url=postgresql://app@127.0.0.1:$pooler_port/postgres
for ((round = 0; round < rounds; round++)); do
    runs=()
    for _ in 1 2 3 4 5 6 7 8; do
        "$holdfast" run --store "$url" m -- sh -c 'date +%s%3N; sleep 0.15; date +%s%3N' >>"$folder/round$round" &
        runs+=($!)
    done
    wait "${runs[@]}"
done
for times in "$folder"/round*; do
    sort -n "$times" | awk 'NR > 1 && NR % 2 == 1 { print $1 - last } { last = $1 }'
done | sort -n | awk '{ gap[NR] = $1 }
    END { printf "%d hand-overs: median %d ms, longest %d ms\n", NR, gap[int((NR + 1) / 2)], gap[NR] }'
