# SPDX-License-Identifier: MIT
"""CMake 3.22, which Ubuntu 22.04 has."""

import os

import pytest

from support import ROOT, conda, output


@pytest.fixture(scope="module")
def cmake():
    return conda("cmake=3.22") / "bin/cmake"


def test_it_configures_the_whole_tree(cmake, tmp_path):
    output(cmake, "-S", ROOT, "-B", tmp_path)
    assert "HF_TESTS:BOOL=ON" in (tmp_path / "CMakeCache.txt").read_text()


def test_it_builds_the_command_inside_another_project(cmake, tmp_path):
    output(cmake, "-S", ROOT / "scripts/agent", "-B", tmp_path)
    output(cmake, "--build", tmp_path, "-j", os.cpu_count(), "--target", "holdfast_cli", timeout=1800)
    run = [tmp_path / "holdfast/cli/holdfast", "run", "--store", f"sqlite://{tmp_path}/locks.db"]
    assert output(*run, "name", "--", "echo", "held") == "held"
