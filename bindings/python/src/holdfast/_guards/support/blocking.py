# SPDX-License-Identifier: MIT
"""Runs the flows for blocking callers. On a blocking database they never suspend, so they need no event loop."""

from collections.abc import Callable, Coroutine
from types import CoroutineType
from typing import Any


async def awaiting(method: Callable[..., object], *arguments: object) -> Any:
    """Call a method of a blocking or an async driver."""
    result = method(*arguments)
    return await result if isinstance(result, CoroutineType) else result


def complete[T](coroutine: Coroutine[Any, Any, T]) -> T:
    try:
        coroutine.send(None)
    except StopIteration as end:
        value: T = end.value
        return value
    raise AssertionError("a flow has suspended on a blocking database")
