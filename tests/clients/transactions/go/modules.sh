# SPDX-License-Identifier: MIT
# shellcheck shell=bash
#
# The scripts of this folder source this file, from within the folder. It finds Go and downloads the pinned modules.
PATH=$(../../../../scripts/tools/client-tools)
GOMODCACHE=$(../../../../scripts/cache-folder)/go-modules
export GOMODCACHE GOFLAGS="-modcacherw -buildvcs=false"
../../../../scripts/tools/download timeout 900 go mod download
