# SPDX-License-Identifier: MIT
"""On MySQL, FOR UPDATE reads past the transaction's snapshot, so a plain reload would give its objects older values.

A value that the transaction has loaded can differ from the snapshot only through such a read or through its own write.
Either way it has the row's lock, so it need not be known which query has taken that.
"""

from collections.abc import Collection
from typing import Any
from weakref import ref

from .. import history
from .origins import connections_of


def may_be_locking(session: Any) -> bool:
    return any(map(history.may_be_past_snapshot, connections_of(session)))


def note(state: Any, session: Any, names: Collection[str] | None) -> None:
    """A query that may be locking has loaded these attributes, or all."""
    earlier = _loaded(session, state)
    loaded = None if names is None or earlier is None else {*earlier, *names}
    state.holdfast_row_lock = ref(session.get_transaction()), loaded


def _loaded(session: Any, state: Any) -> Collection[str] | None:
    transaction, names = getattr(state, "holdfast_row_lock", (None, ()))
    return names if transaction and transaction() is session.get_transaction() is not None else ()


def has_row_lock(session: Any, state: Any, differing: Collection[str] | None) -> bool:
    """`differing` has the columns in which the snapshot differs, or is None if that lacks the row."""
    if (loaded := _loaded(session, state)) is None:
        return True
    return bool(loaded) and (differing is None or any(name in loaded for name in differing))


def has_newer_relationships(session: Any, state: Any) -> bool:
    """None of them is older than the snapshot, and those that the query has joined may be newer."""
    return _loaded(session, state) is None
