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
      - run: apt-get update && apt-get install -y --no-install-recommends ca-certificates gcc libc6-dev make git curl bzip2
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # the tests build the earlier releases
      - uses: ./.github/actions/languages
      - run: env --default-signal .ci/run ${{ inputs.plan }}
      - uses: actions/upload-artifact@v7
        if: failure()
        with:
          name: logs${{ inputs.plan }}
          path: build/ci/*.log
