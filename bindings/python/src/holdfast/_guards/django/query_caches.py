# SPDX-License-Identifier: MIT
"""Keeps django-cachalot and django-cacheops from answering a read under a lock.

Both invalidate only after the commit, when the next holder may already be reading. select_for_update() would pass them
by, but it also locks rows, and fails on views and without the right to update.
"""

import sys
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from ..._errors import TransactionError
from ..support.replacing import replacing
from . import replica_reads

_CACHALOT_KEY = f"{__name__}.cachalot_key"
_DIRTY = "SELECT 'for update'"

_projects_key = "cachalot.utils.get_query_cache_key"


def pass_by(connection: Any) -> None:
    """Call this in the transaction of a locked alias."""
    if _is_installed("cacheops"):
        _make_dirty(connection)
    if _is_installed("cachalot"):
        _check_cachalot()


def _is_installed(app: str) -> bool:
    from django.apps import apps

    return app in sys.modules and apps.is_installed(app)


# django-cacheops


def _make_dirty(connection: Any) -> None:
    """It caches nothing in a transaction that has written, which it tells by a word. The server needs no statement."""
    from cacheops.signals import cache_read  # type: ignore[import-untyped]

    if not connection.in_atomic_block:
        raise TransactionError(
            "outside atomic(), django-cacheops could answer a read under a lock; lock inside atomic(), or pass "
            "lock_only=True"
        )
    cache_read.connect(_check_hit)
    with _unsent(connection):
        connection.make_cursor(None).execute(_DIRTY)  # a test would count the statement of connection.cursor()


@contextmanager
def _unsent(connection: Any) -> Iterator[None]:
    """The project's own wrappers would need a real cursor."""
    return replacing(connection, {"execute_wrappers": [lambda *_: None]})


def _check_hit(sender: Any, hit: bool, **_: object) -> None:
    """It still answers for other aliases."""
    if hit and sender and replica_reads.locked_alias_of(sender):
        raise TransactionError(
            f"django-cacheops has answered a read of {sender._meta.label} under a lock, and may lack what the last "
            f"holder has committed; read through the alias {replica_reads.locked_aliases()[-1]!r}, or pass "
            "lock_only=True"
        )


# django-cachalot


def configure_cachalot() -> None:
    """Wrap its function for keys. It reads that setting in its ready().

    cachalot_disabled() cannot last until a transaction ends, because it restores the state that it has found. After a
    lock inside the program's own cachalot_disabled(), the cache would stay off for ever.
    """
    from django.conf import settings

    global _projects_key
    key = getattr(settings, "CACHALOT_QUERY_KEYGEN", _projects_key)
    if key != _CACHALOT_KEY and any(app.partition(".")[0] == "cachalot" for app in settings.INSTALLED_APPS):
        _projects_key, settings.CACHALOT_QUERY_KEYGEN = key, _CACHALOT_KEY


def cachalot_key(compiler: object) -> object:
    """A query that has no SQL has no key either, so at this exception cachalot leaves the query to Django."""
    from django.core.exceptions import EmptyResultSet
    from django.utils.module_loading import import_string

    if replica_reads.locked_aliases():
        raise EmptyResultSet
    return import_string(_projects_key)(compiler)


def _check_cachalot() -> None:
    from django.conf import settings

    is_wrapped = getattr(settings, "CACHALOT_QUERY_KEYGEN", None) == _CACHALOT_KEY
    if not is_wrapped and getattr(settings, "CACHALOT_ENABLED", True):
        raise TransactionError(
            "django-cachalot could answer a read under a lock with an old row; add 'holdfast.django' to "
            "INSTALLED_APPS, which prevents that, or pass lock_only=True"
        )
