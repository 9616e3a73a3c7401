# SPDX-License-Identifier: MIT
# This workflow has never run. Only actionlint has checked it: make check T=workflow
name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_dispatch:
  schedule:
    - cron: "17 4 * * 1"

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  gate:
    uses: ./.github/workflows/tests.yml

  full:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    uses: ./.github/workflows/tests.yml
    with:
      plan: --full

  # The README's two commands, run by a user who is not root, on a machine that has services and AppArmor.
  # The runner's MySQL conflicts with MariaDB's packages, so only the gate tests that store.
  ubuntu:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v6
      - uses: ./.github/actions/toolchain
      - run: make demo
      - run: env --default-signal make test
      - uses: actions/upload-artifact@v7
        if: failure()
        with:
          name: ubuntu-logs
          path: build/*.log

  # The adapters use private members of some libraries, which any release of those may change.
  newest-libraries:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-latest
    timeout-minutes: 180
    container:
      image: debian:12
      options: --privileged --init
    steps:
      - run: apt-get update && apt-get install -y --no-install-recommends ca-certificates gcc libc6-dev make git curl bzip2
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0
      - uses: ./.github/actions/languages
      - run: scripts/tools/unpin-libraries
      - run: env --default-signal .ci/run packages build quick_transactions python newest_starter servers
        env:
          NPM_CONFIG_FORCE: "true" # one library's newest release may not yet accept another's

  # It fails when Debian has mended a library that the released files contain.
  bundled-libraries:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-latest
    timeout-minutes: 15
    container: debian:12
    steps:
      - run: apt-get update && apt-get install -y --no-install-recommends ca-certificates git
      - uses: actions/checkout@v6
      - run: scripts/release/update-libraries --check

  # A release builds these files on Linux too.
  agents:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    container: debian:12
    steps:
      - run: apt-get update && apt-get install -y --no-install-recommends ca-certificates gcc libc6-dev make git curl bzip2
      - uses: actions/checkout@v6
      - uses: ./.github/actions/toolchain
      - run: make laptop-agents
      - uses: actions/upload-artifact@v7
        with:
          name: agents
          path: build/laptops/

  self-test-macos:
    needs: agents
    runs-on: macos-latest
    timeout-minutes: 15
    steps:
      - uses: actions/download-artifact@v8
        with:
          name: agents
      - run: install holdfast-*-macos-aarch64 holdfast
      - run: ./holdfast self-test sqlite:locks.db
      - name: Start Redis
        run: |
          brew install redis
          redis-server --bind 127.0.0.1 --port 16379 --daemonize yes
          for _ in {1..30}; do redis-cli -p 16379 ping && exit; sleep 1; done
          exit 1
      - run: ./holdfast self-test redis://127.0.0.1:16379

  self-test-windows:
    needs: agents
    runs-on: windows-latest
    timeout-minutes: 15
    steps:
      - uses: actions/download-artifact@v8
        with:
          name: agents
      - run: cp holdfast-*-windows-x86_64.exe holdfast.exe
      - run: "./holdfast.exe self-test memory:"
      - name: Run the self-test on the runner's PostgreSQL
        run: |
          "$PGBIN/initdb" --username holdfast --auth trust --encoding UTF8 "$RUNNER_TEMP/data"
          "$PGBIN/pg_ctl" start --wait -D "$RUNNER_TEMP/data" -l "$RUNNER_TEMP/postgresql.log" -o '-p 15432'
          ./holdfast.exe self-test postgresql://holdfast@127.0.0.1:15432/postgres
