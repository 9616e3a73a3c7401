# SPDX-License-Identifier: MIT
# The suites of `make check`. HF_ALL=1 adds the long tests to those that repeat the C tests on another build or server.
# shellcheck shell=bash disable=SC2154 # steps.sh sets the variables

left_out_label=long
[ -z "${HF_ALL:-}" ] || left_out_label=none

# ---- The library and the command ----

# The tests that `make test` leaves to the gate.
check_medium() {
    need tests
    TEST_JOBS=${TEST_JOBS:-$((9 * jobs))} all_of_ctest "$build" -L '^medium$' "$@"
}

# The costly tests of settled code, for the folders that have changed since the last release.
# In the gate, they wait while the suites of the languages compute.
check_settled() {
    local pattern
    pattern=$(scripts/suites/settled-pattern)
    [ -n "$pattern" ] || { echo "settled: none of their folders has changed since the last release"; return 0; }
    need tests
    TEST_JOBS=${TEST_JOBS:-$((3 * jobs))} all_of_ctest "$build" -L '^settled$' -R "$pattern" "$@"
}

# The long tests, the repetitions on another store, and all costly tests of settled code.
check_long() {
    need tests
    all_of_ctest "$build" -LE '^(short|medium)$' "$@"
}

# The Kubernetes store, on a kube-apiserver that micromamba fetches.
check_kubernetes() {
    need tests
    need_kube_apiserver
    JOBS=${TEST_JOBS:-} tests/stores/kubernetes/check-kubernetes "$build" "$@"
    [ $# -eq 0 ] || return 0
    ctest --test-dir "$build/tests/examples" -C kubernetes --output-on-failure --no-tests=error -R '^guide-recipes-kubernetes$'
    ctest --test-dir "$build/tests/compat/stored" -C kubernetes --output-on-failure --no-tests=error -R kubernetes
}

# The newest Redis, Valkey, PostgreSQL and MySQL.
# The newest etcd takes minutes to build, so the suite debian13 covers a newer etcd instead.
check_servers() {
    need tests
    [ $# -gt 0 ] || set -- redis valkey postgresql mysql
    JOBS=$((3 * jobs)) LEAVE_OUT=$left_out_label tests/stores/check-servers "$build" "$@"
}

# The guides' paths from the installation to production. ARGS=--from-source also compiles Holdfast as they say.
check_paths() {
    need spring tests wheel
    all_of_pytest tests/examples/paths/run "$build" "$@"
}

# The manual's scripts with the newest sqlite3, psql and mysql.
check_sql_clients() {
    need tests
    tests/examples/newest-clients "$build"
}

# The metrics, the alert rules and the dashboard, with a real Prometheus.
check_prometheus() {
    need tools tests
    all_of_pytest tests/cli/monitor/run "$build" prometheus
}

# The alerts and counts of a service in each language, through a hot lock, a freeze, a killed agent and an outage.
check_services() {
    need tools spring tests wheel
    all_of_pytest tests/cli/monitor/run "$build" services
}

# The guards' schema beside Debezium, Drizzle and Prisma.
check_schema_tools() {
    need tests
    tests/guards/tools/run "$build" "$@"
}

# That the benchmarks run. Their times are not judged.
check_bench() {
    need spring tests wheel
    need_peers redisson node-redlock
    bench/run "$build" sqlite
    bench/run "$build" redis server
    bench/features/run "$build" --quick
}

# ---- The other languages (ARGS=--quick runs the part that the gate runs) ----

# The Python package, as a wheel, on each store.
# --quick keeps its locks in only three stores, but still runs the transactions on each database.
check_python() {
    need tests wheel
    [ "${1:-}" != --quick ] || { export HF_QUICK=1 HF_STORES=${HF_STORES:-sqlite redis postgresql} && shift; }
    HF_WHEEL_IS_BUILT=1 all_of_pytest tests/clients/python/check-python "$build" "$@"
}

# The client for Go.
check_go() {
    HF_LANGUAGES=go check_clients "$@"
}

# The client for Node.
check_node() {
    HF_LANGUAGES=node check_clients "$@"
}

# The client for Java.
check_java() {
    HF_LANGUAGES=java check_clients "$@"
}

# These three clients, also on the same locks.
check_clients() {
    need spring tests wheel
    all_of_pytest tests/clients/run "$build" "$@"
}

# The suites spring-examples and spring-starter.
check_spring() {
    [ "${1:-}" = --quick ] || check_spring_examples
    check_spring_starter "$@"
}

# examples/spring under faults, and beside workers in C.
check_spring_examples() {
    need spring tests
    tests/clients/spring/run "$build"
}

# The Spring Boot starter. ARGS=--newest or --older selects the versions of Boot.
check_spring_starter() {
    need spring tests
    tests/clients/spring/starter/run "$build" "$@"
}

# The example with a payment gateway under faults, and the wallet's migration, with Druid on MySQL 8.4.
check_spring_gateway() {
    local mysql
    need spring tests
    mysql=$(scripts/tools/conda-packages mysql-{server,client}=8.4)
    HF_MYSQLD=$mysql/bin/mysqld tests/clients/spring/run "$build" --druid "$@"
}

# Each database library of each language against each mistake.
check_transactions() {
    need tools tests wheel
    tests/clients/transactions/run "$build" "$@"
}

# Short runs of the trials and measurements of guarded deposits.
check_bank() {
    with_wheel tests/faults/bank/stops.py --stores redis --rounds 6 --failovers 1 --deaths 4 --transaction-locks 1
    with_wheel tests/faults/bank/kills.py --jobs 30 --controls 30
    with_wheel tests/faults/bank/cost.py --rounds 20 --rows 100
    with_wheel tests/faults/bank/web.py --databases postgresql --rounds 3
    with_wheel tests/faults/bank/cancel.py --databases postgresql mysql sqlite --transactions 50
}

# ---- Other versions, which micromamba fetches (ARGS names the version) ----

# The store, the guards and each language's transactions on MySQL instead of MariaDB. The default is 8.4.
check_on_mysql() {
    local version=${1:-8.4}
    need tests
    HF_MYSQLD=$(scripts/tools/conda-packages mysql-{server,client}="$version")/bin/mysqld
    export HF_MYSQLD HF_REAL_MYSQLD=$HF_MYSQLD
    expect_version "^server $version\b" env -C "$build" tests/lib/with_store mysql /usr/bin/python3 -c '
import sys, urllib.parse, pymysql
url = urllib.parse.urlsplit(sys.argv[1])
print("server", pymysql.connect(host=url.hostname, port=url.port, user=url.username).get_server_info())' @URL@
    TEST_JOBS=${TEST_JOBS:-$jobs} all_of_ctest "$build" -LE "^$left_out_label\$" \
        -R '^(conformance|api|api-transact|guards)-mysql|^faults-mysql(-lost-replies|-once)?$'
    check_python -k 'mysql and (test_service or test_lock_in or test_protected or test_take_over)'
    use_own_folder "mysql-$version"
    check_transactions --quick --mysql
    check_spring_starter --mysql
}

# ---- Compatibility ----

# The last release on the same stores as this build, and an upgrade under load. --quick has fewer kinds of store.
check_released() {
    need tools tests
    if [ "${1:-}" = --quick ]; then
        tests/compat/released/check-released --quick "$build"
    else
        [[ $* != *kubernetes* ]] || need_kube_apiserver
        tests/compat/released/check-released "$build" "$@"
    fi
}

# The programs of the last release's guides, against this build and its packages. --quick has the first ones.
check_released_guides() {
    need tools spring tests wheel
    tests/compat/released/guides "$build" "$@"
}

# Redisson, redis-py and other lock libraries on the same names.
check_interop() {
    need spring tests
    need_peers | tee "$scratch/peers"
    ! grep -q 'LEFT OUT' "$scratch/peers" || return 1 # the cause may be a stale lock file or a compile error
    all_of_pytest tests/compat/interop/run "$build" "$@"
}

# ---- The sources ----

# clang-format and shellcheck. ARGS=--fix formats the C files.
check_format() {
    need tools
    scripts/lint/check-format "$@"
}

# The linters and type checks of Lua, Go and Python.
check_lint() {
    need tools
    scripts/lint/check-lint "$build" lua go python
}

# clang-tidy, which takes minutes.
check_tidy() {
    need tools tests
    scripts/lint/check-lint "$build" c
}

# That a folder includes only the layers below it, that generated tables are current, and that no file holds a path of
# this machine.
check_layers() {
    scripts/tools/write-tables --check
    scripts/lint/check-checks
    scripts/lint/check-layers
    scripts/lint/check-java-layers
    scripts/lint/check-clean
}

# The man pages, the manual's links, and the list of its recipes.
check_man() {
    need tools
    scripts/lint/check-man
    scripts/lint/check-links
    scripts/lint/check-recipes
}

# The manual's site: its links, what it loads, and its search, in a browser.
check_docs() {
    need browser
    "${make[@]}" docs
    all_of_pytest tests/site/run "$build" "$@"
}

# That each public header compiles alone.
check_headers() {
    need tools
    scripts/lint/check-headers
}

# That the lists in api/ match the code. ARGS=--write rewrites them. Further arguments choose lists, such as go.
check_api_lists() {
    need tools
    [[ ${*#--write} =~ [a-z] && ! $* =~ command|sql ]] || need tests
    BUILD=$build scripts/api/check "$@"
}

# The exported symbols, and cycles among the object files.
check_symbols() {
    need tests
    scripts/lint/check-symbols "$build"
    scripts/lint/check-cycles "$build"
}

# The verdicts of .ci/run, its choice of settled tests, and that a mistake in the sources is never a reason to skip.
check_gate() {
    need tools
    PATH=$(scripts/tools/client-tools)
    [ "${1:-}" != --quick ] || set -- -k 'test_verdicts or test_settled or stale_lock_file'
    all_of_pytest /usr/bin/python3 -B -m pytest -q -p no:cacheprovider tests/gate "$@"
}

# The workflow for GitHub Actions, with actionlint.
check_workflow() {
    local tools
    tools=$(scripts/tools/conda-packages actionlint)
    "$tools/bin/actionlint" .github/workflows/*.yml
}

# ---- Other builds ----

# AddressSanitizer and UndefinedBehaviorSanitizer. With --quick, only the core, the agent and two stores.
# The examples do nothing that the other tests do not, and some tests of the guards only send SQL.
check_asan() {
    local only_sql='^guards-(pgbouncer|.*-(entries|lock|shared|snapshot|sweep|take-over)$)'
    configure_preset asan
    if [ "${1:-}" = --quick ]; then
        build_preset asan holdfast_cli with_store tests-unit test_conformance-{sqlite,redis}
        all_of_ctest build-asan -R '^(unit-.*|conformance-(sqlite|redis)|cli-serve)$' -LE '^long$'
    else
        build_preset asan
        all_of_ctest build-asan -LE "^(examples|install|$left_out_label)\$" -E "$only_sql" "$@"
    fi
}

# Where the kernel spreads addresses wider than the sanitizer expects, its programs stop at once.
tsan_needs_fixed_addresses() {
    echo 'int main(void) { return 0; }' | gcc -fsanitize=thread -x c - -o "$scratch/probe"
    ! "$scratch/probe" 2>/dev/null
}

# ThreadSanitizer on the contract, the API, lost replies, lost connections and failovers.
# The example's store is left out: its threads share no memory, and each of its mappings takes so long that they time out.
check_tsan() {
    local faults='faults-(redis|mysql|postgresql)-lost-replies|faults-redis-(dropped|sentinel|cluster)|faults-redlock'
    configure_preset tsan
    build_preset tsan
    if tsan_needs_fixed_addresses; then
        echo "tsan: this kernel spreads addresses too wide; running with setarch -R"
        run_as+=(setarch "$(uname -m)" -R)
    fi
    all_of_ctest build-tsan -R "^((unit|conformance|api)-.*|$faults|etcd-faults|zookeeper-faults|cli-serve)\$" \
        -E '^conformance-example$' -LE "^$left_out_label\$" "$@"
}

# A debug build with clang, without a warning.
# The tests on servers do not depend on the compiler, and are left out.
check_clang() {
    configure_preset clang -DCMAKE_BUILD_TYPE=Debug
    build_preset clang
    all_of_ctest build-clang -R '^(unit|timeline|install-consumers|api-memory|api-sqlite)' -E 'long$'
}

# The short tests as static programs, with musl and the libraries of the static command.
# Left out are those that put themselves between a program and glibc, and the guide, whose commands use every store.
check_musl() {
    local libraries length=(-L '^short$')
    [ -z "${HF_ALL:-}" ] || length=()
    need tools
    libraries=$(scripts/release/static-libraries --tests "$(uname -m)-linux-musl")
    configure_preset musl --toolchain "$libraries/toolchain.cmake"
    build_preset musl cli examples tests/lib tests-unit tests/core/timeline tests-conformance tests/api tests/cli \
        tests/cli/monitor tests/examples
    all_of_ctest build-musl -L '^(lib|unit|timeline|conformance|api|cli|examples)$' "${length[@]}" \
        -E '^(lib-redis-sets|unit-redis-resolve|guide)$' "$@"
}

# The POSIX variant of src/base/os, macOS, FreeBSD and arm64.
check_portable() {
    need tools tests
    tests/shipping/portable/check-portable "$build" "$@"
}

# The builds for Windows under Wine, and the wheels for laptops.
check_laptops() {
    need tools tests
    tests/shipping/laptops/run "$build" "$@" | tee "$scratch/pytest"
    [[ $(tail -n 1 "$scratch/pytest") != *skipped* ]] || return 77 # the runs under Wine skip what Windows lacks
}

# `make demo` and tests on a new Debian 13. It needs root.
# The tests are those that depend on the versions of its libraries and servers. No package is asked for twice.
check_debian13() {
    local tests='^(unit-|install-consumers$|guards-(sqlite|mysql|postgresql)$|cli-(admin|monitor-screen)$|'
    tests+='conformance-(sqlite|redis|zookeeper|etcd|mysql|postgresql)$|faults-(mysql|postgresql)-operation$|'
    tests+='faults-redis-(tls|acl)$|etcd-(client|faults|security|interop)$|zookeeper-(client|tls)$)'
    [ -z "${HF_ALL:-}" ] || tests=.
    need tools
    # shellcheck disable=SC2016 # the dollar is the inner shell's
    scripts/tools/in-debian trixie sh -ec 'apt-get update -qq; apt-get install -qq --no-install-recommends ccache
        export CCACHE_DIR=/ccache CMAKE_C_COMPILER_LAUNCHER=ccache; make demo; make test-build
        JOBS=$((3 * $(nproc))) scripts/run-tests build -R "$1"
        scripts/install-packages test | grep "all there"; scripts/suites/check-skips build || exit 77' sh "$tests"
}

# `make demo` and `make test` on a new Debian testing, run by an ordinary user. Making that system needs root.
check_debian_testing() {
    need tools
    scripts/tools/in-debian --user testing tests/shipping/install/newcomer
}

# Compares a new Debian's packages and services before and after `make demo` and `make test`.
check_fresh_machine() {
    need tools
    scripts/tools/in-debian trixie tests/shipping/install/fresh-machine "$@"
}

# ---- The files of a release ----

# That each file has the version and the owner's choices of release.conf.
check_release_settings() {
    scripts/set-release --check
}

# scripts/set-release in a copy of the tree, and that a version 1 keeps the soname.
check_set_release() {
    need tools
    all_of_pytest /usr/bin/python3 -B -m pytest -q -p no:cacheprovider --confcutdir tests/shipping/publishing \
        tests/shipping/publishing/test_set_release.py "$@"
}

# Builds them with `make dist`, and installs the Debian packages in a new Debian.
check_dist() {
    need tools
    "${make[@]}" dist | tee "$scratch/dist"
    tests/shipping/check-deb "$build"
    ! grep 'LEFT OUT' "$scratch/dist" || return 77
}

# After dist: the static commands in an empty root, and the other files as their users would use them.
check_shipping() {
    need tools tests
    need_kube_apiserver
    PATH=$(scripts/tools/client-tools)
    HF_BUILD=$build all_of_pytest /usr/bin/python3 -B -m pytest -q -p no:cacheprovider tests/shipping "$@"
    HF_BUILD=$build /usr/bin/python3 -B tests/shipping/measure.py
}

# After dist: the portable wheels with a Python on glibc, and one on musl.
check_pythons() {
    need tests
    tests/shipping/check-portable-wheels "$build" "$@"
}

# The wheel, on Debians that have no compiler.
check_wheel() {
    need tools wheel
    tests/shipping/check-wheel "$build"
}

# Publishes a copy of the tree to servers on loopback, and installs each package from there.
check_rehearsal() {
    need tools spring
    all_of_pytest tests/shipping/publishing/rehearse "$build/rehearsal" "$@"
}
