# SPDX-License-Identifier: MIT
# Runs a plan of .ci/run for the other workflows. A skipped stage fails it, so it provides all that any stage needs.
name: Tests

on:
  workflow_call:
    inputs:
      plan:
        description: An option of .ci/run, such as --full. Without one, the gate runs.
        type: string
        default: ""

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  run:
    runs-on: ubuntu-latest
    timeout-minutes: ${{ inputs.plan && 300 || 90 }}
    container:
      image: debian:12
      options: --privileged --init # the tests make network namespaces, mount disks, and leave orphans
    steps:
      # Debian keeps Python's own tests of locks in a package whose name has the version, so .ci/run does not install it.
      - run: apt-get update && apt-get install -y --no-install-recommends ca-certificates gcc libc6-dev make cmake git curl bzip2 libpython3.11-testsuite
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # the tests build the earlier releases
      - uses: actions/setup-go@v6
        with:
          go-version: stable
          cache: false
      - uses: actions/setup-node@v6
        with:
          node-version: 20
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - run: env --default-signal .ci/run ${{ inputs.plan }}
      - uses: actions/upload-artifact@v7
        if: failure()
        with:
          name: logs${{ inputs.plan }}
          path: build/ci/*.log
