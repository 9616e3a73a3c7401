# SPDX-License-Identifier: MIT
"""Methods that a signal handler's exception cannot leave half done."""

from __future__ import annotations

import sys
from collections.abc import Callable
from types import MethodType
from typing import TYPE_CHECKING, Any, TypeVar

from ._native import Guarded

if TYPE_CHECKING:
    from typing_extensions import Concatenate, ParamSpec

    P = ParamSpec("P")

S = TypeVar("S")
R = TypeVar("R")
Entry = TypeVar("Entry")


class _Method(Guarded):
    """A native method that looks like the Python function which it wraps, without that function's journal."""

    def __init__(self, method: Any, *_: object) -> None:
        self._method = method
        for name in ("__name__", "__qualname__", "__doc__", "__globals__"):
            setattr(self, name, getattr(method, name))
        journal = method.__code__.co_varnames[1]
        self.__annotations__ = {name: hint for name, hint in method.__annotations__.items() if name != journal}

    @property
    def __signature__(self) -> object:
        import inspect

        signature = inspect.signature(self._method)
        instance, _journal, *others = signature.parameters.values()
        return signature.replace(parameters=[instance, *others])


def _guard_in_python(
    enter: Callable[[S, list[Entry]], R], repair: Callable[[S, list[Entry]], None]
) -> Callable[[S], R]:
    """Python 3.14 runs signal handlers between a native __enter__ and its block, but not after one in Python."""

    def __enter__(self: S) -> R:
        journal: list[Entry] = []
        try:
            return enter(self, journal)
        except BaseException:
            repair(self, journal)
            raise

    return __enter__


def guarded(
    repair: Callable[[Any, list[Entry]], None],
) -> Callable[[Callable[Concatenate[S, list[Entry], P], R]], Callable[Concatenate[S, P], R]]:
    """Pass the method an empty journal, in which it notes what it is about to change.

    After any exception, `repair` gets that journal. It is repeated if it is interrupted, so it must be idempotent.
    """

    def decorate(method: Any) -> Any:
        if sys.version_info >= (3, 14) and method.__name__ == "__enter__":
            return _guard_in_python(method, repair)
        return _Method(method, repair, MethodType, method.__code__.co_argcount - 2)

    return decorate
