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
    """A subclass of the native method, whose instances can carry the method's name and docstring."""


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
        wrapper = _Method(method, repair, MethodType, method.__code__.co_argcount - 2)
        vars(wrapper).update(__name__=method.__name__, __qualname__=method.__qualname__, __doc__=method.__doc__)
        return wrapper

    return decorate
