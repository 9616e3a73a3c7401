# SPDX-License-Identifier: MIT
"""By default, a lock expires all objects of a session."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, NoReturn

from sqlalchemy import inspect

from ..._errors import TransactionError
from . import harm, named, values
from .outdated import refuse_outdated


def load_under_lock(session: Any, objects: Sequence[object]) -> None:
    """Unflushed changes are kept. The caller has refused those that may rest on old values."""
    if named.try_flush(session):
        return load(session, objects)
    harm.watch(session, objects)
    for instance in objects:
        named.refresh_in_flush(session, instance)
    skipped = {inspect(instance) for instance in (*objects, *session.deleted)}
    for state in values.loaded_states(session):
        if state not in skipped and not named.has_changed_column(state) and (instance := state.object) is not None:
            named.expire_unchanged(session, instance)


def load(session: Any, objects: Sequence[object], expire_others: bool = True) -> None:
    """Like load_under_lock(), at the start of a block, where the session has no changes."""
    if expire_others:
        harm.watch(session, objects)
    named.discard_values(session, objects)
    if expire_others:
        session.expire_all()
    for instance in objects:
        session.refresh(instance)


def refuse_changes(session: Any, call: str) -> None:
    """The first lock would flush them, although they may rest on old values."""
    for instance in values.changed_objects(session):
        _refuse(instance, call)


def refuse_outdated_changes(session: Any, call: str) -> None:
    """For a further lock. Changes from under an earlier one pass if their rows are known to be unchanged."""
    for instance in values.changed_objects(session):
        state = inspect(instance)
        if values.changed_in_place(state):
            _refuse(instance, call)
        refuse_outdated(session.connection(bind_arguments={"mapper": state.mapper}), state)


def _refuse(instance: object, call: str) -> NoReturn:
    raise TransactionError(
        f"an object of {type(instance).__name__} has changes from before the lock, which may rest on old values; "
        f"change it after {call}, or pass expire=False, which checks such changes against their rows"
    )
