# SPDX-License-Identifier: MIT
# The suites of `make bench`.
# shellcheck shell=bash disable=SC2154 # steps.sh sets the variables

# ---- Holdfast alone ----

# `holdfast bench` on a new SQLite store. This is the default.
bench_sqlite() {
    need command
    bench/run "$build" sqlite "$@"
}

# `holdfast bench` on a private Redis server.
bench_redis() {
    need tests
    bench/run "$build" redis "$@"
}

# The last release beside today's code: the requests and the server's time for a pair and for transactions.
bench_release() {
    need tests
    PATH=$(scripts/tools/client-tools)
    [[ " $* " != *" --languages "* ]] || need_peers redisson node-redlock
    HF_QUICK=1 with_wheel bench/release/compare.py "$build" "$@"
}

# The cost of a guard.
bench_guards() {
    with_wheel tests/faults/bank/cost.py "$@"
}

# ---- Beside what a user would take instead ----

# 64 readers of one transaction lock beside 64 of different ones, and beside advisory locks.
bench_readers() {
    need tests
    bench/readers "$build" "$@"
}

# Each feature in each language, on Redis, PostgreSQL and MySQL, beside the usual libraries.
bench_features() {
    need spring tests wheel
    need_peers redisson node-redlock
    bench/features/run "$build" "$@"
}

# A service that locks a new name for each order, on distant servers.
bench_service() {
    need tests
    bench/peers/service.py "$build" --json "$build/service.json" "$@"
}

# 200 threads on a few names, on distant servers.
bench_sale() {
    need tests
    bench/peers/sale.py "$build" "$@"
}

# The settlement in Spring beside the same with Redisson.
bench_spring() {
    need spring tests
    bench/spring/run "$build" "$@"
}
