# SPDX-License-Identifier: MIT
# Publishes a tag, as RELEASING.md describes. This workflow has never run, but make check T=rehearsal runs its scripts.
name: Release

on:
  push:
    tags: ["v*"]

concurrency: release-${{ github.ref }}

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  check:
    runs-on: ubuntu-latest
    timeout-minutes: 5
    environment: release
    steps:
      - uses: actions/checkout@v6
      - run: scripts/release/check-tag "$GITHUB_REF_NAME"
        env: # this step learns only whether each secret is set
          SIGNING_KEY: ${{ secrets.SIGNING_KEY && 'set' }}
          MAVEN_CENTRAL_TOKEN: ${{ secrets.MAVEN_CENTRAL_TOKEN && 'set' }}
          MAVEN_CENTRAL_URL: ${{ vars.MAVEN_CENTRAL_URL }}

  # These two jobs run many downloaded tools, so they get no secrets.
  gate:
    needs: check
    uses: ./.github/workflows/tests.yml

  build:
    needs: check
    runs-on: ubuntu-latest
    timeout-minutes: 240
    container: debian:12 # the Debian packages need the glibc that they are built with
    steps:
      - run: apt-get update && apt-get install -y --no-install-recommends ca-certificates gcc libc6-dev make git curl bzip2
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v6
      - uses: ./.github/actions/languages
      - run: scripts/release/update-libraries --check
        if: github.run_attempt == 1 # a release that is partly out must be able to end
      - run: make dist
      - run: make docs
      - run: scripts/release/check-files build
      - uses: actions/upload-artifact@v7
        with:
          name: dist
          path: build/dist/
          overwrite: true
      - uses: actions/upload-pages-artifact@v5
        with:
          path: build/docs/site/
          retention-days: 30 # as long as a failed job can be run again

  upload:
    needs: [gate, build]
    runs-on: ubuntu-latest
    timeout-minutes: 150
    environment: release
    permissions:
      contents: write # for the release's files and the Go module's tag
      id-token: write # for trusted publishing on npm and PyPI
    steps:
      - uses: actions/checkout@v6
      - uses: actions/download-artifact@v8
        with:
          name: dist
          path: build/dist/
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - run: scripts/release/resume build
        env:
          GH_TOKEN: ${{ github.token }}
      - run: scripts/release/sign build
        env:
          SIGNING_KEY: ${{ secrets.SIGNING_KEY }}
          SIGNING_PASSPHRASE: ${{ secrets.SIGNING_PASSPHRASE }}
      # Go's tag comes first, because only the push itself shows whether GitHub accepts it. The files come before the
      # registries, because they have the sources that the LGPL asks for.
      - run: scripts/release/upload build go files npm maven pypi
        env:
          GH_TOKEN: ${{ github.token }}
          NPM_CONFIG_PROVENANCE: "true"
          MAVEN_CENTRAL_TOKEN: ${{ secrets.MAVEN_CENTRAL_TOKEN }}
          MAVEN_CENTRAL_URL: ${{ vars.MAVEN_CENTRAL_URL }}

  site:
    needs: upload
    if: ${{ !contains(github.ref_name, '-rc.') || vars.SITE_OF_CANDIDATES == 'true' }}
    runs-on: ubuntu-latest
    timeout-minutes: 15
    environment: github-pages
    permissions:
      pages: write
      id-token: write
    steps:
      - uses: actions/deploy-pages@v5
