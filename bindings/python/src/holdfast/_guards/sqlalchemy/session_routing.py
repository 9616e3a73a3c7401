# SPDX-License-Identifier: MIT
"""A session of SQLAlchemy may send its reads to a replica, which can lack what the last holder has committed."""

from collections.abc import Callable, Collection, Iterator
from contextlib import contextmanager, suppress
from functools import partial
from typing import Any
from weakref import WeakMethod

from ..support.replacing import replacing


def may_route(session: Any) -> bool:
    from sqlalchemy.orm import Session

    return type(session).get_bind is not Session.get_bind and not session.connection_callable  # unlike one of shards


def keep_reads(session: Any, locked: Collection[object]) -> None:
    """From now on, the session reads each class from its writes' engine, whenever `locked` has that engine."""
    if may_route(session):
        method: Any = WeakMethod(type(session).get_bind.__get__(session))  # a cycle would delay the session's end
        session.get_bind = partial(_avoid_replica, lambda *args, **kwargs: method()(*args, **kwargs), locked)


@contextmanager
def reading_where_locked(session: Any, engine: object) -> Iterator[None]:
    """Surround the reload of the session's objects."""
    if may_route(session):
        yield from replacing(session, {"get_bind": partial(_avoid_replica, session.get_bind, [engine])})
    else:
        yield


def _avoid_replica(get_bind: Callable[..., Any], locked: Collection[object], *arguments: object, **options: Any) -> Any:
    from sqlalchemy import inspect

    bind, mapper = get_bind(*arguments, **options), arguments[0] if arguments else options.get("mapper")
    if locked and bind.engine not in locked and options.get("bind") is None:
        with suppress(Exception):  # a query may have no class, and a router of shards may need an object
            if (primary := get_bind(mapper=mapper, clause=inspect(mapper).local_table.update())).engine in locked:
                return primary
    return bind
