# SPDX-License-Identifier: MIT
"""On MySQL, select_for_update() reads past the transaction's snapshot, so a plain refresh would bring older values.

At REPEATABLE READ, an object that the transaction has loaded differs from a plain read only if that transaction has
locked or written its row. So a locking read of such a row takes no new lock.
"""

from collections.abc import Callable
from typing import Any
from weakref import WeakKeyDictionary

from ..._errors import TransactionError
from ..._native import steady_ns
from .loaded_fields import fields_of, has_note, note_of, old_value
from .saves import differs, has_its_row, unwrapped

_LEVEL = "SHOW SESSION VARIABLES WHERE Variable_name IN ('tx_isolation', 'transaction_isolation')"

_starts: WeakKeyDictionary[Any, int] = WeakKeyDictionary()  # by connection: its transaction has no earlier load


def note_start(connection: Any) -> None:
    _starts[connection] = steady_ns()


def refresh(instance: Any, connection: Any) -> None:
    """Load the row as the transaction has last read or written it."""
    own = unwrapped(instance)
    if not (_differs(own, connection) and _repeats_reads(connection)):
        instance.refresh_from_db(using=connection.alias)
    elif has_note(own):
        with connection.execute_wrapper(_locking(connection.ops.quote_name(own._meta.db_table))):
            instance.refresh_from_db(using=connection.alias)
    else:
        raise TransactionError(
            f"Holdfast has not seen the load of this {type(own).__name__}, and cannot tell whether it is newer than "
            "the transaction's snapshot; add 'holdfast.django' to INSTALLED_APPS, or take the lock first. If the "
            "object comes from select_for_update(), leave it out of refresh, and pass lock_only=True"
        )


def _differs(instance: Any, connection: Any) -> bool:
    if not (loaded := _loaded_in_transaction(instance, connection)):
        return False
    row = type(instance)._base_manager.using(connection.alias).filter(pk=instance.pk)
    stored = row.values(*(field.attname for field in loaded)).first()
    return not stored or any(differs(field, value, stored[field.attname], row) for field, value in loaded.items())


def _loaded_in_transaction(instance: Any, connection: Any) -> dict[Any, object]:
    """Return the values by field. An object without a note may be from a transaction that is older than the hooks."""
    if not (hasattr(instance, "_state") and instance._state.db == connection.alias and has_its_row(instance)):
        return {}
    fields, start = fields_of(instance, None), _starts.get(connection, 0)
    if not has_note(instance):
        return {} if start else {field: vars(instance)[field.attname] for field in fields}
    times = note_of(instance).times
    values = {field: old_value(instance, field.attname) for field in fields if times.get(field.attname, 0) > start}
    return {field: value for field, value in values.items() if value is not ...}


def _repeats_reads(connection: Any) -> bool:
    """The settings may leave the level to the server."""
    with connection.cursor() as cursor:
        cursor.execute(_LEVEL)
        return bool(cursor.fetchone()[1] == "REPEATABLE-READ")


def _locking(table: str) -> Callable[..., object]:
    """Only the first query of the table is that of the object's row. A model's own refresh_from_db() may send more."""
    is_due = True

    def around(execute: Callable[..., object], sql: str, *arguments: object) -> object:
        nonlocal is_due
        if is_due and sql.startswith("SELECT") and f" FROM {table}" in sql:
            is_due, sql = False, sql if " FOR UPDATE" in sql else f"{sql} LOCK IN SHARE MODE"
        return execute(sql, *arguments)

    return around
