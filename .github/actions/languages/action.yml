# SPDX-License-Identifier: MIT
name: Languages
description: Installs the toolchain, and the versions of the languages that the packages need. Debian's are too old.

runs:
  using: composite
  steps:
    - uses: actions/setup-python@v6
      with:
        python-version: "3.15"
    - run: python3 -m pip install pytest
      shell: bash
    - uses: actions/setup-go@v6
      with:
        go-version-file: bindings/go/go.mod
        cache: false
    - uses: actions/setup-node@v6
      with:
        node-version: 26
    - uses: actions/setup-java@v5
      with:
        distribution: temurin
        java-version: 25
    - uses: stCarolas/setup-maven@v5
      with:
        maven-version: 3.10.3
    - uses: ./.github/actions/toolchain
