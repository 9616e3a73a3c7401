# SPDX-License-Identifier: MIT
"""Puts Holdfast's wrappers around the statements of Django's connections."""

from collections.abc import Callable
from functools import cache
from typing import Any

Wrapper = Callable[..., object]  # as for Django's execute_wrapper()


def wrap(connection: Any, wrapper: Wrapper) -> bool:
    """Return False if the connection has this wrapper already."""
    if is_new := wrapper not in connection.execute_wrappers:
        connection.execute_wrappers.insert(0, wrapper)  # the end of an execute_wrapper() removes the last one
    return is_new


def wrap_all(wrapper: Wrapper) -> list[Any]:
    """Wrap this thread's connections, and all that are opened later. Return those that have lacked the wrapper."""
    from django.db import connections

    _wrap_new_connections(wrapper)
    return [each for each in connections.all(initialized_only=True) if wrap(each, wrapper)]


@cache
def _wrap_new_connections(wrapper: Wrapper) -> None:
    from django.db.backends.signals import connection_created

    connection_created.connect(lambda connection, **_: wrap(connection, wrapper), weak=False)
