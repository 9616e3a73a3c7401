# SPDX-License-Identifier: MIT
"""The rule that guarded work writes to no second database, and its exceptions."""

from collections.abc import Callable
from typing import Any, NoReturn

from ..._errors import TransactionError
from ..drivers.lookup import class_names

Stop = Callable[[], None]


_allowed: set[object] = set()  # aliases, and the URLs of engines


def allow_second_database(database: Any) -> None:
    """Declare that guarded work may write to this database too, although Holdfast does not guard it there.

    Such a write may stay after a rollback, and a retry repeats it. That suits a log, but not the data that the lock or
    the key is for. Without this call, such a write raises TransactionError before it is sent.

    `database` is an alias of Django, or an Engine or AsyncEngine of SQLAlchemy. The declaration holds for the process.
    A session commits that bind before the bind that has the job's mark.
    """
    if isinstance(database, str):
        _allowed.add(database)
    elif {"sqlalchemy.Engine", "sqlalchemy.AsyncEngine"}.intersection(class_names(database.__class__)):
        _allowed.add(database.url)
    else:
        raise TypeError(f"pass an alias of Django or an engine of SQLAlchemy, not {type(database).__name__}")


def is_allowed(database: object) -> bool:
    return database in _allowed


def refuse(guarded: str, other: str, argument: str) -> NoReturn:
    raise TransactionError(
        f"work that is guarded in {guarded} writes through {other}. That write would have no guard, could stay after a "
        "rollback, and be repeated by a retry. Give Holdfast the connection or session of the database that has the "
        f"data. If the write is intended, as for a log, call holdfast.allow_second_database({argument}), "
        "or pass lock_only=True"
    )
