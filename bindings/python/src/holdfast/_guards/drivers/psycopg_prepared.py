# SPDX-License-Identifier: MIT
"""Keeps psycopg's prepared statements through the rollback of a job that is done.

psycopg forgets them all at any rollback, because one may use a table or a type that the transaction has created. On a
connection that meets duplicates, no statement would stay prepared.
"""

from collections.abc import Callable
from contextlib import AbstractContextManager, contextmanager, nullcontext
from typing import Any

from ..support.replacing import Around, replacing


def keeping_prepared(connection: Any, is_healthy: Callable[[], bool]) -> AbstractContextManager[None]:
    """Call this before the block, and enter it around the rollback."""
    cache: Any = getattr(connection, "_prepared", None)
    return _keeping(cache, cache._prepared_idx, is_healthy) if hasattr(cache, "_prepared_idx") else nullcontext()


@contextmanager
def _keeping(cache: Any, count_before: int, is_healthy: Callable[[], bool]) -> Around:
    """The statements are dropped as usual if the block has prepared one, or if one may have failed."""
    is_intact = cache._prepared_idx == count_before and is_healthy()
    yield from replacing(cache, {"clear": lambda: False} if is_intact else {})
