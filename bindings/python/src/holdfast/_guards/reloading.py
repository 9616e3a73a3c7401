# SPDX-License-Identifier: MIT
"""Renews the objects of a session whose Connection has joined a lock.

Programs rely on such a join neither to flush their objects nor to make them unreadable, so expire_all() will not do.
"""

from __future__ import annotations

from contextlib import suppress
from typing import Any

_NEVER_LOADS = ("raise", "raise_on_sql", "noload", None)


def reload_unchanged(session: Any, is_async: bool) -> None:
    """An async session cannot load an object at its use, and without expire_on_commit that use may follow the close."""
    from sqlalchemy.exc import InvalidRequestError

    may_defer, deleted = session.expire_on_commit and not is_async, session.deleted
    with session.no_autoflush:
        for instance in list(session.identity_map.values()):
            if instance not in deleted and not session.is_modified(instance):
                with suppress(InvalidRequestError):  # its row is gone
                    _reload(session, instance, may_defer)


def _reload(session: Any, instance: object, may_defer: bool) -> None:
    """Relationships are loaded one by one, because their refresh() would overwrite the changes of related objects."""
    from sqlalchemy import inspect

    state = inspect(instance)
    columns = [column.key for column in state.mapper.column_attrs if column.key in state.dict]
    related = [
        each.key for each in state.mapper.relationships if each.key in state.dict and each.lazy not in _NEVER_LOADS
    ]
    if columns and may_defer:
        session.expire(instance, columns)
    elif columns:
        session.refresh(instance, columns)
    for name in related:
        session.expire(instance, [name])
        getattr(instance, name)
