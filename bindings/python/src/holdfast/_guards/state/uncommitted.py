# SPDX-License-Identifier: MIT
"""Reports jobs of once_in() that are lost with a transaction which began by itself.

Until that transaction ends, the object that ends it belongs to a subclass. Replaced methods would form a reference
cycle, and so keep a dropped connection and its row locks alive.
"""

from __future__ import annotations

import functools
import logging
import os
import sys
import weakref
from collections.abc import Callable, Mapping
from typing import Any, NamedTuple

from ..._native import new_subclass, set_class

_HAS_GC = 1 << 14  # a flag of classes, which the sqlite3 of Python 3.9 lacks

log = logging.getLogger("holdfast")


class Ends(NamedTuple):
    """The methods that end a transaction. `query` does so if `is_end` accepts its statement."""

    is_open: Callable[[Any], object]
    commits: tuple[str, ...] = ("commit",)
    rollbacks: tuple[str, ...] = ("rollback",)
    closes: tuple[str, ...] = ("close",)
    is_end: Callable[[Any], object] | None = None
    loses: Callable[[Any, str], bool] | None = None  # where commits go unseen: whether a rollback removes this mark


class Work(NamedTuple):
    name: str
    key: str  # of its mark
    handled: object  # handled_exception() at its start


class _Pending(NamedTuple):
    kind: type
    ends: Ends
    pid: int
    job: Work
    wrapper: weakref.ref[Any] | None


_pending: dict[int, _Pending] = {}


def handled_exception() -> object:
    """Identify the current exception. A reference would keep its frames alive, and their connections."""
    _, error, trace = sys.exc_info()
    return (id(error), trace and (id(trace.tb_frame), trace.tb_lasti)) if isinstance(error, Exception) else None


def expect_commit(target: Any, ends: Ends, job: Work, wrapper: Any = None) -> None:
    """`wrapper` is the AsyncSession or AsyncConnection whose transaction is `target`."""
    kind: type = type(target)
    if pending := _pending.get(id(target)):
        if ends.loses:
            _pending[id(target)] = pending._replace(job=job)
    elif target.__class__ is kind and _set_class(target, _watching(kind, ends)):  # a proxy claims another class
        _pending[id(target)] = _Pending(kind, ends, os.getpid(), job, wrapper and weakref.ref(wrapper))
        if wrapper:
            wrapper.__class__ = _watching_wrapper(wrapper.__class__)


def _set_class(target: object, kind: type) -> bool:
    try:
        target.__class__ = kind
    except TypeError:
        return set_class(target, kind)
    return True


@functools.cache
def _watching_wrapper(kind: Any) -> type:
    """SQLAlchemy runs the coroutine of close() in another task, which cannot see the caller's exception."""

    def close(wrapper: Any) -> object:
        _end(wrapper._proxied.get_transaction(), logging.WARNING)
        return kind.close(wrapper)

    return _subclass(kind, {"close": close})


@functools.cache
def _watching(kind: type, ends: Ends) -> type:
    levels = {
        **dict.fromkeys(ends.commits, logging.NOTSET),
        **dict.fromkeys((*ends.rollbacks, *ends.closes, "__del__"), logging.WARNING),
    }
    methods = {name: _ending(kind, name, levels[name]) for name in levels if hasattr(kind, name) or name == "__del__"}
    if ends.is_end:
        methods["query"] = _querying(kind, ends.is_end)
    return _subclass(kind, methods)


def _subclass(kind: type, methods: Mapping[str, object]) -> type:
    if kind.__flags__ & _HAS_GC:
        return type(kind.__name__, (kind,), {"__slots__": (), "__module__": kind.__module__, **methods})
    subclass = new_subclass(kind)
    for name, method in methods.items():
        setattr(subclass, name, method)
    return subclass


def _ending(kind: type, name: str, level: int) -> Callable[..., object]:
    def method(target: Any, *args: object, **kwargs: object) -> object:
        _end(target, level)
        return getattr(kind, name)(target, *args, **kwargs) if hasattr(kind, name) else None

    return method


def _querying(kind: Any, is_end: Callable[[Any], object]) -> Callable[..., object]:
    def query(target: Any, sql: object, *args: object, **kwargs: object) -> object:
        if is_end(sql):
            _end(target, logging.WARNING if _is_rollback(sql) else logging.NOTSET)
        return kind.query(target, sql, *args, **kwargs)

    return query


def _is_rollback(sql: Any) -> bool:
    return sql.lstrip()[:8].upper() in ("ROLLBACK", b"ROLLBACK")


def _end(target: Any, level: int) -> None:
    """A program that has met an exception since the job knows of its failure. A pool's rollback() tells it nothing."""
    if not (pending := _pending.pop(id(target), None)):
        return
    _set_class(target, pending.kind)
    if pending.wrapper and (wrapper := pending.wrapper()):
        wrapper.__class__ = type(wrapper).__base__
    if level and handled_exception() not in (None, pending.job.handled):
        level = logging.INFO
    if level and log.isEnabledFor(level) and pending.pid == os.getpid() and _is_lost(target, pending):
        log.log(
            level,
            "the work of once_in(%r) is rolled back, with the rest of its transaction: an earlier statement had "
            "begun that, and it has ended without a commit. Put the block inside session.begin() or atomic(), "
            "commit after it, or pass commit=True",
            pending.job.name,
        )


def _is_lost(target: object, pending: _Pending) -> bool:
    ends = pending.ends
    try:
        return bool(ends.is_open(target)) and (not ends.loses or ends.loses(target, pending.job.key))
    except Exception:  # the connection is closed, or belongs to another thread
        return False
