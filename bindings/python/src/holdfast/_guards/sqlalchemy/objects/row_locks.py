# SPDX-License-Identifier: MIT
"""On MySQL, FOR UPDATE reads past the transaction's snapshot, so a plain reload would give its objects older values."""

from typing import Any
from weakref import ref

from ..history import repeats_reads
from .origins import connection_of


def is_locking(context: Any) -> bool:
    return getattr(getattr(context, "query", None), "_for_update_arg", None) is not None


def note(state: Any, context: Any, is_whole: bool) -> None:
    if is_locking(context) and (transaction := context.session.get_transaction()):
        state.holdfast_row_lock = ref(transaction), is_whole or _lock_in(context.session, state) is True


def _lock_in(session: Any, state: Any) -> bool | None:
    """Return whether the transaction has loaded the whole object with its row lock, or None if it has no such lock."""
    transaction, is_whole = getattr(state, "holdfast_row_lock", (None, None))
    return is_whole if transaction and transaction() is session.get_transaction() is not None else None


def is_past_snapshot(session: Any, state: Any) -> bool:
    """A locking read of such a row does not wait, because the transaction has that lock."""
    if _lock_in(session, state) is None:
        return False
    connection = connection_of(session, state)
    return connection.dialect.name in ("mysql", "mariadb") and repeats_reads(connection)


def has_newer_relationships(session: Any, state: Any) -> bool:
    """None of them is older than the snapshot, and those that the query has joined may be newer."""
    return bool(_lock_in(session, state)) and is_past_snapshot(session, state)
