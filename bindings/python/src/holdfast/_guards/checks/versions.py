# SPDX-License-Identifier: MIT
"""Versions of libraries that are too old for transactions. docs/reference/stability.md lists the supported ones."""

from __future__ import annotations

import logging
import sys
from collections.abc import Iterable
from functools import cache

from ..._errors import Unsupported


def check_libraries(class_names: Iterable[str]) -> None:
    """Check the libraries that a connection's class and its bases come from."""
    libraries = {name.partition(".")[0] for name in class_names}
    if "psycopg" in libraries and (version := sys.modules["psycopg"].__version__).startswith("3.0"):
        raise Unsupported(f"Holdfast's transactions need psycopg 3.1 or later, but this is {version}; upgrade psycopg")
    if "sqlalchemy" in libraries and (version := sys.modules["sqlalchemy"].__version__).startswith("1."):
        _warn_of_sqlalchemy(version)


@cache
def _warn_of_sqlalchemy(version: str) -> None:
    """Most programs are correct with it, so it is not refused."""
    logging.getLogger("holdfast").warning(
        "with SQLAlchemy %s, Holdfast can overlook a transaction that is already open, so the work may read old data "
        "and lose an update; upgrade to SQLAlchemy 2.0",
        version,
    )
