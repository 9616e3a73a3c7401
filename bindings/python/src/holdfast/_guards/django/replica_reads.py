# SPDX-License-Identifier: MIT
"""Sends Django's reads under a lock to the locked database, as Django does for select_for_update().

A replica may lack what the last holder has committed.
"""

from collections.abc import Callable
from contextlib import AbstractContextManager, suppress
from functools import cache
from typing import Any

from .aliases import Aliases

_locked = Aliases()


def locked_aliases() -> list[str]:
    """Return the aliases whose transactions have a lock in this thread."""
    return _locked.current()


def watch(locked: object) -> Callable[[], None]:
    """Count this connection's alias as locked, until the returned function is called."""
    from django.db import router

    if router.routers and router.routers[0] is not _ROUTER:
        router.routers = [_ROUTER, *(each for each in router.routers if each is not _ROUTER)]
    return _locked.add(locked)


def unwatched() -> AbstractContextManager[None]:
    """Surround Holdfast's own reads of a replica."""
    return _locked.hidden()


def locked_alias_of(model: Any, **hints: object) -> str | None:
    """Return the alias of the model's writes, if that is locked."""
    from django.db import router

    with suppress(Exception):  # a router of shards may need an instance
        if (locked := locked_aliases()) and (alias := router.db_for_write(model, **hints)) in locked:
            return str(alias)
    return None


class _Router:
    def db_for_read(self, model: Any, **hints: object) -> str | None:
        from django.db import router

        if not (alias := locked_alias_of(model, **hints)):
            return None
        with unwatched():
            usual: str = router.db_for_read(model, **hints)
        return alias if usual == alias or _has_table(alias, model._meta.db_table) else usual


@cache
def _has_table(alias: str, table: str) -> bool:
    """A model that is only read may have a database of its own, although no router says where its writes go."""
    from django.db import connections

    return "." in table or table.strip('"`') in connections[alias].introspection.table_names(include_views=True)


_ROUTER = _Router()
