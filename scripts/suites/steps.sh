# SPDX-License-Identifier: MIT
# The steps that the suites share.
# shellcheck shell=bash disable=SC2034 # the suites use the variables

build=$(realpath -m "${BUILD:-build}")
jobs=${JOBS:-$(nproc)}
make=(make --no-print-directory BUILD="${BUILD:-build}" JOBS="$jobs" CONFIGURE="${CONFIGURE:-}")
[[ ${CONFIGURE:-} != *-DHF_WERROR=ON* ]] || wheel_options=-DHF_WERROR=ON
unset MAKEFLAGS MFLAGS MAKELEVEL BUILD JOBS CONFIGURE T ARGS # some suites run make in another tree

scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
# This folder has a file for each thing that has been provided. The stages of .ci/run share one.
provided=${HF_PROVIDED:-$scratch}
unset HF_PROVIDED

# Runs its arguments, and shows their output only if they fail.
quietly() {
    "$@" >"$scratch/output" 2>&1 || { tail -n 200 "$scratch/output"; return 1; }
}

# command|tests|wheel|tools, or a list of scripts/install-packages
provide() {
    case $1 in
    command) scripts/install-packages build; "${make[@]}" all ;;
    tests) "${make[@]}" test-build | sed -u '/ Built target /d' ;;
    wheel) CMAKE_ARGS="${wheel_options:-} ${CMAKE_ARGS:-}" "${make[@]}" wheel ;;
    tools) scripts/install-packages ci ;;
    *) scripts/install-packages "$1" ;;
    esac
}

# Provides each thing once, also if two suites ask for it at the same time.
need() {
    local thing
    for thing in "$@"; do
        {
            flock 9
            [ -e "$provided/$thing" ] || provide "$thing" 9>&-
            touch "$provided/$thing"
        } 9>"$provided/$thing.lock"
    done
}

need_kube_apiserver() {
    HF_KUBE_APISERVER=$(scripts/tools/kube-apiserver)
    export HF_KUBE_APISERVER
}

# Fetches these other lock libraries, or all of them. Beside other suites, Go compiles slowly.
need_peers() {
    local cache peer
    cache=$(scripts/cache-folder)
    HF_FETCH_S=900 flock "$cache/interop.lock" tests/compat/interop/fetch "$cache/interop" "$@"
    mkdir -p "$build/interop"
    for peer in "$cache"/interop/*; do
        [ -e "$build/interop/${peer##*/}" ] || ln -sf "$peer" "$build/interop/"
    done
}

# pattern, command... Prints the line of the command's output that names the version, and fails if there is none.
expect_version() {
    quietly "${@:2}"
    grep -E "$1" "$scratch/output" ||
        { cat "$scratch/output"; echo "the version that '${*:2}' reports (above) does not match '$1'"; return 1; }
}

# name. The following steps build their clients in a folder of their own, so that they can run beside the usual suites.
use_own_folder() {
    need tools tests wheel
    rm -rf "$build/versions/$1"
    mkdir -p "$build/versions/$1"
    ln -s "$build"/{cli,examples,src,tests,wheel} "$build/versions/$1"
    build=$build/versions/$1
}

# Runs a Python script with this build's wheel installed.
with_wheel() {
    need tests wheel
    HF_BUILD=$build scripts/tools/with-wheel "$build" python -B "$@"
}

# Runs a command that ends with pytest, which exits with 0 although it has skipped tests.
all_of_pytest() {
    "$@" | tee "$scratch/pytest"
    grep -qE '[1-9][0-9]* passed' "$scratch/pytest"
    ! grep -E '[1-9][0-9]* skipped|LEFT OUT' "$scratch/pytest" || return 77
}

# build folder, options of ctest... It fails if a test was skipped. Sanitizers, and the suites that run beside this one,
# leave less of the processors idle than `make test` does.
all_of_ctest() {
    JOBS=${TEST_JOBS:-$((4 * jobs))} "${run_as[@]}" scripts/run-tests "$@"
    scripts/suites/check-skips "$1"
}
run_as=(env)

# preset, options of cmake... Gold links the many test programs in a third of the time.
configure_preset() {
    local preset=$1
    shift
    need tools
    [[ $preset = musl ]] || ! command -v ld.gold >/dev/null || set -- -DCMAKE_EXE_LINKER_FLAGS=-fuse-ld=gold "$@"
    grep -qs '^CMAKE_GENERATOR:INTERNAL=Ninja$' "build-$preset/CMakeCache.txt" || rm -rf "build-$preset"
    quietly cmake --preset "$preset" -G Ninja "$@"
}

# preset, folders and targets...: builds these, or everything.
build_preset() {
    local part targets=()
    for part in "${@:2}"; do
        if [ -d "$part" ]; then targets+=("$part/all"); else targets+=("$part"); fi
    done
    echo "building in build-$1/"
    quietly ninja -C "build-$1" -j "$jobs" "${targets[@]}"
}
