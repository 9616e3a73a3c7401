# SPDX-License-Identifier: MIT
"""Watches the reads of Django under a lock, and warns of those that a replica answers.

A replica may lack what the last holder has committed. Only the program knows whether it needs that, so the read stays.
"""

from __future__ import annotations

import functools
import logging
from collections.abc import Callable
from contextlib import AbstractContextManager, suppress
from typing import Any

from ..support.first_time import is_first_time
from .aliases import Aliases

_locked = Aliases()
_warned: dict[object, object] = {}

log = logging.getLogger("holdfast")


def locked_aliases() -> list[str]:
    """Return the aliases whose transactions have a lock in this thread."""
    return _locked.current()


def watch(locked: object) -> Callable[[], None]:
    """Count this connection's alias as locked, until the returned function is called."""
    from django.db import connections
    from django.db.backends.signals import connection_created

    if len(connections.settings) > 1:
        for connection in connections.all(initialized_only=True):
            _watch_connection(connection)
        connection_created.connect(_watch_connection)
    return _locked.add(locked)


def unwatched() -> AbstractContextManager[None]:
    """Surround Holdfast's own reads of a replica."""
    return _locked.hidden()


def is_locked(model: Any) -> bool:
    """Return whether the model's writes go to a locked alias."""
    from django.db import router

    with suppress(Exception):  # a router of shards may need an instance
        return router.db_for_write(model) in locked_aliases()
    return False


def _warn_once(topic: object, text: str) -> None:
    if is_first_time(_warned, topic):
        log.warning("%s", text)


def _watch_connection(connection: Any, **_: object) -> None:
    if _check not in connection.execute_wrappers:
        connection.execute_wrappers.insert(0, _check)  # the end of an execute_wrapper() removes the last one


def _check(execute: Callable[..., object], sql: object, parameters: object, many: bool, context: Any) -> object:
    locked, connection = locked_aliases(), context["connection"]
    if locked and connection.alias not in locked and isinstance(sql, str) and _may_be_replica(connection):
        for model in _models_read(sql, connection.ops.quote_name("%s")):
            if (model, connection.alias) not in _warned and is_locked(model):
                _warn(model, connection.alias, locked[-1])
    return execute(sql, parameters, many, context)


def _may_be_replica(connection: Any) -> bool:
    """Without a router, all models seem to be written to `default`, also those of an unrelated database."""
    from django.conf import settings

    mirrored = connection.settings_dict["TEST"].get("MIRROR")
    return mirrored in locked_aliases() if mirrored else bool(settings.DATABASE_ROUTERS)


@functools.lru_cache(maxsize=256)
def _models_read(sql: str, quoted: str) -> list[Any]:
    from django.apps import apps

    if not sql.lstrip("( \n").upper().startswith("SELECT"):
        return []
    tables = {model: quoted % model._meta.db_table.strip('"`') for model in apps.get_models(include_auto_created=True)}
    read = [model for model, table in tables.items() if f"FROM {table}" in sql or f"JOIN {table}" in sql]
    return [model for model in read if not model._meta.proxy]


def _warn(model: Any, other: str, locked: str) -> None:
    _warn_once(
        (model, other),
        f"work that has a lock in the alias {locked!r} reads {model._meta.label} through the alias {other!r}. A "
        "replica may lack what the last holder has committed, so an update can be lost. Let your router's "
        f"db_for_read() return {locked!r} inside atomic(), or read with using({locked!r})",
    )
