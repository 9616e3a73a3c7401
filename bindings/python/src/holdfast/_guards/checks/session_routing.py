# SPDX-License-Identifier: MIT
"""A session of SQLAlchemy may send its reads to a replica, which can lack what the last holder has committed."""

from __future__ import annotations

import logging
from collections.abc import Callable, Collection, Iterator
from contextlib import contextmanager, suppress
from functools import partial
from typing import Any

from ..support.first_time import is_first_time
from ..support.replacing import replacing

_warned: dict[object, object] = {}

log = logging.getLogger("holdfast")


def may_route(session: Any) -> bool:
    from sqlalchemy.orm import Session

    return type(session).get_bind is not Session.get_bind


@contextmanager
def reading_where_locked(session: Any, objects: Collection[object]) -> Iterator[None]:
    """Surround the refresh of these objects."""
    if objects and may_route(session):
        yield from replacing(session, {"get_bind": partial(_avoid_replica, session.get_bind)})
    else:
        yield


def _avoid_replica(get_bind: Callable[..., Any], *arguments: object, **options: object) -> Any:
    bind, locked = get_bind(*arguments, **options), get_bind()
    mapper = arguments[0] if arguments else options.get("mapper")
    return locked if _is_replica(get_bind, mapper, bind, [locked.engine]) else bind


def _is_replica(get_bind: Callable[..., Any], mapper: object, bind: Any, locked: Collection[object]) -> bool:
    """Return whether this bind is not a locked one, although the class is written there."""
    from sqlalchemy import inspect

    if bind.engine not in locked:
        with suppress(Exception):  # a query may have no class, and a router of shards may need an object
            return get_bind(mapper=mapper, clause=inspect(mapper).local_table.update()).engine in locked
    return False


def check_read(locked: Collection[object], execution: Any) -> None:
    """Listens to do_orm_execute. Only the program knows whether it needs the newest row, so the read stays as it is."""
    mapper, get_bind = execution.bind_mapper, execution.session.get_bind
    if (
        not locked
        or not execution.is_select
        or mapper is None
        or mapper in _warned
        or "bind" in execution.bind_arguments
    ):
        return
    is_replica = _is_replica(get_bind, mapper, get_bind(**execution.bind_arguments), locked)
    if is_replica and is_first_time(_warned, mapper):
        log.warning(
            "work that has a lock reads %s through another bind than the one it writes to. A replica may lack what the "
            "last holder has committed, so an update can be lost. Let get_bind() return the primary for this read, or "
            "name the object in refresh=[...]",
            mapper.class_.__name__,
        )
