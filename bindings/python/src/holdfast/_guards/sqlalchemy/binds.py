# SPDX-License-Identifier: MIT
"""Commits a job's mark after a session's other binds.

A session commits its connections in any order. If one failed after the mark, a retry would skip the lost work.
"""

import logging
from collections.abc import Callable
from functools import partial
from typing import Any

log = logging.getLogger("holdfast")


def commit_last(transaction: Any, connection: object, name: str) -> None:
    """`transaction` is the session's outermost. Its last flush may still reach another bind."""
    if not hasattr(transaction, "_holdfast_marks"):
        transaction._holdfast_marks = {}
        transaction._prepare_impl = partial(_prepare, transaction, transaction._prepare_impl)
    transaction._holdfast_marks[connection] = name


def _prepare(transaction: Any, prepare: Callable[[], None]) -> None:
    prepare()
    entries = transaction._connections
    due = {connection: begun for connection, begun, is_due, _ in entries.values() if is_due}
    if len(due) > 1 and not transaction.session.twophase:
        _commit(due, transaction._holdfast_marks)
        entries.update(
            {key: (connection, begun, False, closes) for key, (connection, begun, _, closes) in entries.items()}
        )
    del transaction._prepare_impl  # a reference cycle


def _commit(transactions: dict[object, Any], marks: dict[object, str]) -> None:
    for committed, connection in enumerate(sorted(transactions, key=marks.__contains__)):
        try:
            transactions[connection].commit()
        except Exception:
            if committed:
                log.warning(
                    "only some binds of the session have committed, so a retry of %s may repeat its work there; keep "
                    "a job's work in the database of its mark",
                    ", ".join(map(repr, marks.values())),
                )
            raise
