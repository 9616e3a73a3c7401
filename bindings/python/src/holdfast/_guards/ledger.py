# SPDX-License-Identifier: MIT
"""The locks of an open transaction, and the savepoints between them.

On MySQL, each lock appends its name to @holdfast_passed, which is the permission to write to protected tables. No
commit or rollback resets that variable, so the client cuts it back to an earlier length.
"""

from __future__ import annotations

import re
from collections.abc import Collection
from typing import NamedTuple

from .._native import steady_ns
from .statements import BLANKS, MYSQL_ENDS, statement

_SAVEPOINT = re.compile(
    rf"{BLANKS}(?:SAVEPOINT|(ROLLBACK)\s+(?:(?:WORK|TRANSACTION)\s+)?TO(?:\s+SAVEPOINT\b)?)\s*[`\"]?([^`\"\s;]+)", re.I
)


def restoring(length: int | None) -> str:
    """Return the statement that cuts the permission back to this length."""
    return statement("mysql", "restore", "NULL" if length is None else str(int(length)))


def is_restoring(sql: str | bytes) -> bool:
    return start_of(sql).startswith("SELECT LEFT(@holdfast_passed,")


def start_of(sql: object) -> str:
    return sql if isinstance(sql, str) else sql[:200].decode("latin-1") if isinstance(sql, bytes) else ""


class _Entry(NamedTuple):
    restore: str | None  # on MySQL: takes back the permission of this lock and of all later ones
    digests: set[str]  # of the names that were new


class Ledger:
    is_lost = False  # whether MySQL has rolled back under a transaction lock

    def __init__(self) -> None:
        self.digests: set[str] = set()
        self.locked_at: dict[str, int] = {}  # by digest
        self.restore: str | None = None  # takes back all permissions, also if an earlier restore has failed
        self._entries: list[_Entry] = []
        self._savepoints: dict[str, int] = {}  # the number of entries before each. Any other is older than all

    def announce(self, restore: str | None) -> None:
        """Call this before a lock is sent, because its reply may be lost."""
        self.restore = self.restore or restore
        self._entries.append(_Entry(restore, set()))

    def confirm(self, digests: Collection[str]) -> None:
        self.locked_at.update(dict.fromkeys(set(digests) - self.digests, steady_ns()))
        for entry in self._entries[-1:]:
            entry.digests.update(set(digests) - self.digests)
            self.digests.update(digests)

    def note(self, sql: object) -> str | None:
        """Note a statement that is about to be sent. Return one that must be sent before it, or None."""
        text = start_of(sql)
        if found := _SAVEPOINT.match(text):
            is_rollback, name = found[1], found[2].lower()
            if is_rollback:
                return self._keep(self._savepoints.get(name, 0))
            self._savepoints[name] = len(self._entries)
        elif self.restore and MYSQL_ENDS.match(text):
            return self.forget()
        return None

    def undoes_lost_savepoint(self, sql: object) -> bool:
        """Return whether this statement rolls back to a savepoint that was lost with the transaction."""
        found = _SAVEPOINT.match(start_of(sql)) if self.is_lost else None
        return bool(found and found[1] and found[2].lower() not in self._savepoints)

    def forget(self) -> str | None:
        """The transaction has lost all its locks. Return the statement to send, or None."""
        self._savepoints.clear()
        return self._keep(0)

    def _keep(self, count: int) -> str | None:
        undone = self._entries[count:]
        del self._entries[count:]
        for entry in undone:
            self.digests -= entry.digests
        return undone[0].restore if undone else None
