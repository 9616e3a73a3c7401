# SPDX-License-Identifier: MIT
name: Toolchain
description: Installs micromamba, GCC 16 and CMake 4.4. Those of Debian and Ubuntu are too old.

runs:
  using: composite
  steps:
    - uses: mamba-org/setup-micromamba@v3
      with:
        init-shell: none
    - run: scripts/tools/toolchain >>"$GITHUB_PATH"
      shell: bash
