# SPDX-License-Identifier: MIT
"""Refuses guarded work that writes through another alias. Each thread has a list of those that it is guarding."""

from collections.abc import Callable
from typing import Any

from ..frameworks.second_databases import Stop, is_allowed, refuse
from ..sql.statements import is_write
from . import statements
from .aliases import Aliases

_guarded_aliases = Aliases()


def watch(guarded: object) -> Stop:
    """Watch the other connections of this thread, until the returned function is called."""
    from django.db import connections

    if len(connections.settings) == 1:
        return lambda: None
    statements.wrap_all(_check_alias)
    return _guarded_aliases.add(guarded)


def _check_alias(execute: Callable[..., object], sql: object, parameters: object, many: bool, context: Any) -> object:
    guarded, alias = _guarded_aliases.current(), context["connection"].alias
    if guarded and alias not in guarded and not is_allowed(alias) and is_write(sql):
        refuse(f"the alias {guarded[-1]!r}", f"the alias {alias!r}", repr(alias))
    return execute(sql, parameters, many, context)
