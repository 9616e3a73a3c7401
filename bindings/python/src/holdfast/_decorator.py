# SPDX-License-Identifier: MIT
"""What the decorators have in common."""

from __future__ import annotations


def is_async(function: object) -> bool:
    """Tell a coroutine function from a plain one, and refuse what a decorator cannot guard."""
    import inspect

    if not callable(function):
        raise TypeError(f"only a function can be decorated, not {type(function).__name__}")
    if inspect.isgeneratorfunction(function) or inspect.isasyncgenfunction(function):
        raise TypeError("a generator would run after the release; use a with statement inside it")
    return inspect.iscoroutinefunction(function)
