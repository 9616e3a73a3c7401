# SPDX-License-Identifier: MIT
"""Keeps the permission of a framework's transaction, and lets MySQL's locks leave before they end.

The frameworks' hooks show each statement, so they also show a savepoint in plain SQL. A lock leaves before the commit
or rollback, because a proxy may choose another server afterwards.
"""

import weakref
from collections.abc import Callable
from typing import Any

from ..drivers.watches import RawWatch
from ..state.joins import Joins
from ..state.permission import Line, Permission
from ..support.blocking import complete


def permission_of(connection: object) -> Permission | None:
    joins = Joins.of(connection)
    return joins.permission if joins else None


def before_statement(connection: object, line_of: Callable[[Any], Line], sql: object) -> None:
    if (permission := permission_of(connection)) and (step := permission.note(sql)):
        complete(step(line_of(connection)))


def after_error(connection: object, line: Line, sql: object, error: BaseException) -> None:
    if (permission := permission_of(connection)) and permission.note_error(line, sql, error):
        complete(permission.end(line, commits=False))


def undoes_lost_savepoint(connection: object, sql: object) -> bool:
    permission = permission_of(connection)
    return bool(permission and permission.undoes_lost_savepoint(sql))


def leave_all(connection: object, line_of: Callable[[Any], Line], commits: bool) -> None:
    if (permission := permission_of(connection)) and permission.entries and not permission.is_leaving:
        complete(permission.end(line_of(connection), commits))


def watch_raw(
    connection: object, permission: Permission, driver: Any, lose: Callable[[Any], None], is_async: bool = False
) -> Callable[[], None]:
    """Watch what the program sends to MySQL past its framework, until the returned function is called."""
    weak = weakref.ref(connection)  # the pool keeps the raw connection, which must not keep a dropped session
    watch = RawWatch(driver, permission, driver.line()._replace(lose=lambda: lose(weak())), is_async)
    watch.start()
    return watch.stop
