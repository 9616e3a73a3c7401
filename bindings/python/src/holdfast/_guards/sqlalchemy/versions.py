# SPDX-License-Identifier: MIT
"""Versions of SQLAlchemy that are too old for transactions."""

import sys
from typing import Any

from ..._errors import Unsupported


def check_sqlalchemy(source: Any, bind: Any) -> None:
    """In the old style of SQLAlchemy 1.4, a statement may open a transaction that only the driver knows."""
    if not (version := sys.modules["sqlalchemy"].__version__).startswith("1."):
        return
    is_old_connection = type(bind).__module__ == "sqlalchemy.engine.base" and bind is not bind.engine
    is_old = not hasattr(source, "get_transaction") or getattr(source, "autocommit", False)
    if is_old or (is_old_connection and not bind.in_transaction()):
        raise Unsupported(
            f"SQLAlchemy {version} could hide an open transaction here; upgrade it, or with 1.4 pass a Session that "
            "is bound to an engine and has no autocommit, or create the engine with future=True"
        )
