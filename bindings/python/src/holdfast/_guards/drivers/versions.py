# SPDX-License-Identifier: MIT
"""Versions of libraries that are too old for transactions. docs/reference/stability.md lists the supported ones."""

import sys
from collections.abc import Iterable

from ..._errors import Unsupported


def check_libraries(class_names: Iterable[str]) -> None:
    """Check the libraries that a connection's class and its bases come from."""
    libraries = {name.partition(".")[0] for name in class_names}
    if "psycopg" in libraries and (version := sys.modules["psycopg"].__version__).startswith("3.0"):
        raise Unsupported(f"Holdfast's transactions need psycopg 3.1 or later, but this is {version}; upgrade psycopg")
