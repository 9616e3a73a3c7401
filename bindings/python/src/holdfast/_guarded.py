# SPDX-License-Identifier: MIT
"""Methods that a signal handler's exception cannot leave half done."""

from collections.abc import Callable
from types import MethodType
from typing import Any, Concatenate
lazy import inspect

from ._native import Guarded


class _Method(Guarded):
    """A native method that looks like the Python function which it wraps, without that function's journal."""

    def __init__(self, method: Any, *_: object) -> None:
        self._method = method
        for name in ("__name__", "__qualname__", "__doc__"):
            setattr(self, name, getattr(method, name))

    @property
    def __annotations__(self) -> dict[str, Any]:  # type: ignore[override]
        journal = self._method.__code__.co_varnames[1]
        return {name: hint for name, hint in self._method.__annotations__.items() if name != journal}

    @property
    def __signature__(self) -> object:
        signature = inspect.signature(self._method)
        instance, _journal, *others = signature.parameters.values()
        return signature.replace(parameters=[instance, *others])


def guarded[S, Entry, **P, R](
    repair: Callable[[Any, list[Entry]], None],
) -> Callable[[Callable[Concatenate[S, list[Entry], P], R]], Callable[Concatenate[S, P], R]]:
    """Pass the method an empty journal, in which it notes what it is about to change.

    After any exception, `repair` gets that journal. It is repeated if it is interrupted, so it must be idempotent.
    """

    def decorate(method: Any) -> Any:
        return _Method(method, repair, MethodType, method.__code__.co_argcount - 2)

    return decorate
