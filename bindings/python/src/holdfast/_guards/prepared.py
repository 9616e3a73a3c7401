# SPDX-License-Identifier: MIT
"""Keeps psycopg's prepared statements through the rollback of a job that is done.

psycopg forgets them all at any rollback, because one may use a table or a type that the transaction has created. On a
connection that meets duplicates, no statement would stay prepared.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext
from typing import Any


def keeping_prepared(connection: Any) -> AbstractContextManager[None]:
    """Call this before the block, and enter it around the rollback. It does nothing if the block prepares any."""
    cache: Any = getattr(connection, "_prepared", None)
    return _keeping(cache, cache._prepared_idx) if hasattr(cache, "_prepared_idx") else nullcontext()


@contextmanager
def _keeping(cache: Any, count_before: int) -> Iterator[None]:
    try:
        if cache._prepared_idx == count_before:
            cache.clear = lambda: False
        yield
    finally:
        vars(cache).pop("clear", None)
