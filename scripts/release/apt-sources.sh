# SPDX-License-Identifier: MIT
#
# Asks the mirrors that apt uses for source packages. apt gets lists of its own in $work, so that those of the system
# stay as they are, and checks their signatures as usual.
# shellcheck shell=bash disable=SC2154 # $work belongs to the script that reads this file

debian_release=trixie

unreachable() {
    tail -n 20 "$work/log"
    echo "${0##*/}: $*"
    exit 77
} >&2

# apt-get or apt-cache, its arguments...
apt() {
    "$1" -q -o Dir::Etc::SourceList="$work/sources.list" -o Dir::Etc::SourceParts=/dev/null \
        -o Dir::State::Lists="$work/lists" -o Dir::Cache="$work/cache" -o Dir::Cache::pkgcache=packages.bin \
        -o APT::Sandbox::User= -o Acquire::Retries=3 "${@:2}" 2>>"$work/log"
}

# Prints the mirror and the release of the first archive with this label.
# shellcheck disable=SC2016 # the dollars are apt's
archive() {
    apt-get indextargets --format '$(REPO_URI) $(CODENAME)' 'Identifier: Packages' "Label: $1" 2>>"$work/log" |
        sed -n 1p
}

# Sets $origin to debian or ubuntu.
list_sources() {
    local mirror security release components=main
    if read -r mirror _ < <(archive Debian); then
        origin=debian release=$debian_release
        read -r security _ < <(archive Debian-Security) || security=${mirror%/}-security
    elif read -r mirror release < <(archive Ubuntu); then
        origin=ubuntu security=$mirror components='main universe'
    else
        unreachable "apt knows no mirror of Debian or Ubuntu; run apt-get update first"
    fi
    mkdir -p "$work"/{lists,cache/archives}/partial
    printf "deb-src [signed-by=/usr/share/keyrings/$origin-archive-keyring.gpg] %s %s $components\n" \
        "$mirror" "$release" "$mirror" "$release-updates" "$security" "$release-security" >"$work/sources.list"
    apt apt-get update --error-on=any >>"$work/log" ||
        unreachable "apt cannot fetch the lists of sources, which must include those of $release-security"
}

# Prints the version of a source package, and the SHA-256 of its .dsc file. The argument is PACKAGE=VERSION, or PACKAGE
# for the newest version. It fails if the mirrors have no such thing.
offered() {
    local checksum
    checksum=$(apt apt-get source --only-source --dsc-only --print-uris "$1" | sed -n "s/^'.* SHA256://p") || return
    apt apt-cache showsrc --only-source "${1%%=*}" | awk -v checksum="$checksum" '
        $1 == "Version:" { version = $2 }
        NF == 3 && $1 == checksum && !found++ { print version, checksum }
        END { exit !found }'
}
