# SPDX-License-Identifier: MIT
"""Refuses the commit of an application's transaction that has ended under one of Holdfast's calls.

MySQL rolls the whole transaction back after a deadlock, and begins the next one without a sign. A program that catches
the error and goes on would commit without its earlier writes, among them jobs that have reported success.
"""

import re
from collections.abc import Callable
from functools import partial
from typing import Any, NoReturn

from ..._errors import TransactionError

_ATTRIBUTE = "_holdfast_is_lost"
_COMMITS = re.compile(r"\s*COMMIT\b", re.I)
_STARTS_OVER = re.compile(r"\s*(BEGIN|START|ROLLBACK(?!\s+(WORK\s+)?TO))\b", re.I)


def refuse_lost() -> NoReturn:
    raise TransactionError(
        "this transaction cannot commit, because it has already ended, as after a deadlock, and its earlier writes "
        "may be lost; roll it back and repeat all of it"
    )


def refuse_mysql_commit(connection: Any) -> None:
    """The refusal comes once, and only if the program has not rolled back or begun again."""
    own = vars(connection)
    if _ATTRIBUTE in own:
        return
    names = (_ATTRIBUTE, "commit", "rollback", "begin", "query")
    before = {name: own[name] for name in names if name in own}

    def restore() -> None:
        for name in names:
            own.pop(name, None)
        own.update(before)

    def commit() -> NoReturn:
        restore()
        refuse_lost()

    def start_over(method: Callable[[], object]) -> object:
        restore()
        return method()

    def query(method: Callable[..., object], sql: str | bytes, *args: object, **kwargs: object) -> object:
        text = sql if isinstance(sql, str) else sql[:200].decode("latin-1")
        if _COMMITS.match(text):
            commit()
        if _STARTS_OVER.match(text):
            restore()
        return method(sql, *args, **kwargs)

    own.update(
        {_ATTRIBUTE: True},
        commit=commit,
        rollback=partial(start_over, connection.rollback),
        begin=partial(start_over, connection.begin),
        query=partial(query, connection.query),
    )
