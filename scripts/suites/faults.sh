# SPDX-License-Identifier: MIT
# The suites of `make faults`.
# shellcheck shell=bash disable=SC2154 # steps.sh sets the variables

# options... A run whose options name no store is for all of them.
is_for_all_stores() {
    [[ ! " $* " =~ \ --(on|store|cell|list|help)[\ =] ]]
}

# options... Without a kube-apiserver, the trials leave that store out.
need_stores() {
    need tests
    if is_for_all_stores "$@" || [[ $* = *kubernetes* ]]; then need_kube_apiserver || true; fi
}

# ---- Locks ----

# Injects faults into the processes and servers of each store, for a minute each.
faults_torture() {
    local each=()
    need_stores "$@"
    ! is_for_all_stores "$@" || each=("$PWD/tests/faults/torture/all")
    env -C "$build" "${each[@]}" tests/faults/torture/torture --skew "$build/tests/lib/libtest_skew.so" "$@"
}

# Puts faults into the library, one at a time. The short tortures must catch each.
faults_mutants() {
    need tests
    tests/faults/torture/mutants "$build" "$@"
}

# Crosses the command's options with all stores, URL options, distances and an outage, in 15 minutes.
faults_matrix() {
    need_stores "$@"
    tests/faults/matrix/matrix.py "$build" "$@"
}

# Cuts, delays and refuses each message of each operation on each server store, in over 30,000 trials.
faults_sweep() {
    need_stores "$@"
    tests/faults/sweep/sweep.py "$build" "$@"
}

# Takes the manual's steps for a switchover twenty times each, on PostgreSQL and under Sentinel, in 20 minutes.
faults_switchovers() {
    local store
    need tests
    for store in postgresql redis-sentinel; do
        env -C "$build" python3 -B "$PWD/tests/stores/operations/switchover.py" "$store" "$build" --count 20 "$@"
    done
}

# Runs the command under real shells, systemd, cron and sudo. It needs root.
faults_neighbours() {
    need neighbours tests
    all_of_pytest tests/cli/neighbours/run "$build" "$@"
}

# Fuzzes the parsers from a fixed seed. HF_FUZZ_S=600 gives each that many seconds, and a new seed.
faults_fuzz() {
    configure_preset fuzz
    build_preset fuzz tests/faults/fuzz
    JOBS=$jobs tests/faults/fuzz/run build-fuzz "$@"
}

# ---- Guards ----

# Checks the models of the guards with spin.
faults_model() {
    need test
    tests/faults/model/check-model
}

# Stops holders in the middle of a deposit, or lets their machines die, on all stores and resources.
faults_bank() {
    with_wheel tests/faults/bank/stops.py "$@"
}

# Kills 1,000 jobs on each database, and counts their effects.
faults_bank_kills() {
    with_wheel tests/faults/bank/kills.py "$@"
}

# Stops workers of FastAPI and Django in the middle of a deposit. With --shop, runs the recipes in a crowd.
faults_bank_web() {
    with_wheel tests/faults/bank/web.py "$@"
}

# Cancels 1,000 async transactions, and checks their locks.
faults_bank_cancel() {
    with_wheel tests/faults/bank/cancel.py "$@"
}

# ---- Scheduled jobs ----

# Runs jobs through a simulated month, and checks `holdfast jobs` and its alarms against their log.
faults_month() {
    local release
    need tests
    release=$(tests/compat/released/build-release 631dbfbf)
    /usr/bin/python3 -B tests/cli/jobs/month.py "$build" "$release/build/cli/holdfast"
    /usr/bin/python3 -B tests/cli/jobs/alarms.py "$build" "$release/build/cli/holdfast"
    "$(scripts/tools/python-tools)/python" -B tests/cli/jobs/uneven.py "$build"
    "$(scripts/tools/python-tools)/python" -B tests/cli/jobs/mistakes.py "$build"
    "$(scripts/tools/python-tools)/python" -B tests/cli/jobs/mistakes.py "$build" --strict
}

# Runs a daily job through a simulated year.
faults_year() {
    need tests
    "$build/tests/core/test_unit-year"
    ctest --test-dir "$build" -V --no-tests=error -R '^guide-scheduled-year$' | grep -E 'missed|Passed|Failed'
}

# Compares the times of 10,000 random schedules with those of other libraries.
faults_cron_times() {
    local tools
    need tests
    tools=$(scripts/tools/python-tools)
    "$tools/python" -B tests/cli/jobs/cron_times.py "$build" "$@"
    tests/clients/spring/build "$build/cron-times" tests/clients/spring/starter/boot4
    "$tools/python" -B tests/cli/jobs/spring_times.py "$build" \
        "$build/cron-times/tests/clients/spring/starter/boot4/target/dependency/*" "$@"
}
