# SPDX-License-Identifier: MIT
"""Watches the hooks that SQLAlchemy runs between Holdfast's close and the commit.

A hook may swallow an error that has ended the transaction. The commit would then succeed with nothing in it.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from .._errors import TransactionError
from .refusals import is_conflict
from .replacing import replacing


@contextmanager
def refusing_failed_hooks(connection: Any) -> Iterator[None]:
    """This sends nothing unless a statement has failed."""
    from sqlalchemy import event

    errors: list[BaseException] = []
    handle = connection._handle_dbapi_exception

    def note(error: BaseException, *args: object, **kwargs: object) -> object:
        if not errors:
            event.listen(connection, "commit", check)
        errors.append(error)
        return handle(error, *args, **kwargs)

    def check(_connection: object) -> None:
        if _has_ended(connection, errors):
            connection.dialect.do_rollback(connection.connection)  # SQLAlchemy sends none after a failed commit
            raise TransactionError(
                "the transaction is rolled back, because a statement of a hook such as before_commit has failed; "
                "let the hook raise that error, or run its statement under a savepoint"
            ) from errors[0]

    try:
        yield from replacing(connection, {"_handle_dbapi_exception": note})
    finally:
        if errors:
            event.remove(connection, "commit", check)


def _has_ended(connection: Any, errors: list[BaseException]) -> bool:
    """On PostgreSQL, any error ends the transaction, unless a savepoint has undone it."""
    if connection.dialect.name != "postgresql":
        return any(isinstance(error, Exception) and is_conflict(error) for error in errors)
    try:
        connection.exec_driver_sql("SELECT 1").close()
    except Exception:
        return True
    return False
