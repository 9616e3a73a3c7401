# SPDX-License-Identifier: MIT
"""Builds the Python wheels for laptops."""

import functools
import os
import subprocess
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[3]
BUILD = Path(os.environ.get("HF_BUILD", ROOT / "build")).resolve()
WHEELS = BUILD / "portable/wheels"
TAGS = {"x86_64-windows-gnu": "win_amd64", "aarch64-macos": "macosx_13_0_arm64", "x86_64-macos": "macosx_13_0_x86_64"}


def prepare(*command, **env):
    """Runs a step of a build, and returns its output."""
    ended = subprocess.run(
        command, cwd=ROOT, env={**os.environ, **env}, stdout=subprocess.PIPE, text=True, timeout=3600
    )
    if ended.returncode == 77:
        pytest.skip(f"{command[0]} lacks a tool or a download")
    assert ended.returncode == 0, ended.stdout[-20000:]
    return ended.stdout.strip()


@functools.cache
def wheel_for(target):
    prepare("scripts/release/make-portable-wheels", BUILD, target)
    (wheel,) = WHEELS.glob(f"*-cp315-abi3-{TAGS[target]}.whl")
    return wheel
