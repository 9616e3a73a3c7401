# SPDX-License-Identifier: MIT
"""Loads a library into another program."""

from __future__ import annotations

import os


def preloading(library: str | os.PathLike[str]) -> dict[str, str]:
    """Return the variables that preload the library. LD_PRELOAD alone cannot hold a path with a space."""
    folder, name = os.path.split(os.path.abspath(library))
    others = os.environ.get("LD_LIBRARY_PATH")
    return {"LD_PRELOAD": name, "LD_LIBRARY_PATH": f"{folder}:{others}" if others else folder}
