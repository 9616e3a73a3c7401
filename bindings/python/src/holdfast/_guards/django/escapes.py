# SPDX-License-Identifier: MIT
"""Refuses guarded work that writes through another alias. Each thread has a list of those that it is guarding."""

import functools
from collections.abc import Callable
from typing import Any

from ..frameworks.second_databases import Stop, is_allowed, refuse
from ..sql.statements import is_write
from .aliases import Aliases

_guarded_aliases = Aliases()


def watch(guarded: object) -> Stop:
    """Watch the other connections of this thread, until the returned function is called."""
    from django.db import connections

    if len(connections.settings) == 1:
        return lambda: None
    for connection in connections.all(initialized_only=True):
        _watch_alias(connection)
    _watch_new_aliases()
    return _guarded_aliases.add(guarded)


@functools.cache
def _watch_new_aliases() -> None:
    from django.db.backends.signals import connection_created

    connection_created.connect(_watch_alias)


def _watch_alias(connection: Any, **_: object) -> None:
    if _check_alias not in connection.execute_wrappers:
        connection.execute_wrappers.insert(0, _check_alias)  # the end of an execute_wrapper() removes the last one


def _check_alias(execute: Callable[..., object], sql: object, parameters: object, many: bool, context: Any) -> object:
    guarded, alias = _guarded_aliases.current(), context["connection"].alias
    if guarded and alias not in guarded and not is_allowed(alias) and is_write(sql):
        refuse(f"the alias {guarded[-1]!r}", f"the alias {alias!r}", repr(alias))
    return execute(sql, parameters, many, context)
