# SPDX-License-Identifier: MIT
"""Runs the flows for blocking callers. On a blocking database they never suspend, so they need no event loop."""

from __future__ import annotations

import sys
from collections.abc import Coroutine
from contextlib import AbstractAsyncContextManager
from typing import Any, Generic, TypeVar, cast

T = TypeVar("T")


def complete(coroutine: Coroutine[Any, Any, T]) -> T:
    try:
        coroutine.send(None)
    except StopIteration as end:
        return cast(T, end.value)
    raise AssertionError("a flow has suspended on a blocking database")


class Completed(Generic[T]):
    def __init__(self, manager: AbstractAsyncContextManager[T]) -> None:
        self._manager = manager

    def __enter__(self) -> T:
        """A running loop would adopt the flow's generators, and roll the transaction back at its own end."""
        hooks = sys.get_asyncgen_hooks()
        try:
            sys.set_asyncgen_hooks(None, None)
            return complete(self._manager.__aenter__())
        finally:
            sys.set_asyncgen_hooks(*hooks)

    def __exit__(self, *exception: Any) -> None:
        complete(self._manager.__aexit__(*exception))
