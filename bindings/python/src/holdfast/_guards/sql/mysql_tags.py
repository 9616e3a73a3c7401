# SPDX-License-Identifier: MIT
"""The statements around the work under a lock on MySQL. docs/internals/transaction-locks.md has their rules."""

from __future__ import annotations

import os
from collections.abc import Awaitable, Callable, Sequence
from typing import Any

from ..refusals import may_not_read, refuse_lost_lock
from .statements import start_of, statement, to_bytes

Execute = Callable[[str], Awaitable[Any]]

_CUT = "SELECT NULLIF({}, _binary'') INTO @holdfast_passed"
_CUTS_MAX = 50  # in one statement, because each is a nested call
NOTHING = "DO 'holdfast'"
_CLEAN_UPS = ("CALL holdfast_leave(", "SELECT NULLIF(REPLACE(", NOTHING)


class Tag:
    """One call's entry in @holdfast_passed. On the schema of 0.8, the client writes, proves and removes it."""

    is_written_by_client = False
    uses: int | None = None  # of the first name's row, if the client has read it
    prefix = ""  # names the lock's database, once the work has chosen another

    def __init__(self, digests: Sequence[str], stamps: Sequence[str]) -> None:
        self.text, self.first = os.urandom(16).hex(), digests[0]
        self.digests, self.stamps = ",".join(digests), ",".join(stamps) or "-"

    @property
    def literal(self) -> str:
        return f"_binary'[{self.text},{self.stamps},{self.digests}]'"

    async def write(self, execute: Execute) -> None:
        self.is_written_by_client = True  # the reply may be lost
        await execute(f"SELECT CONCAT_WS(_binary'', @holdfast_passed, {self.literal}) INTO @holdfast_passed")

    async def read_uses(self, execute: Execute) -> bool:
        """Return False if this account can have no proof."""
        try:
            (uses,) = await execute(f"SELECT uses FROM holdfast_guards WHERE name = _binary'{self.first}'")
        except Exception as error:
            if may_not_read(error):
                return False
            raise
        self.uses = int(uses)
        return True

    async def outlast_use(self, execute: Execute) -> None:
        """Write the entry again, in a form that needs no routine, and that another database's routines leave alone."""
        await self.write(execute)
        (name,) = await execute("SELECT HEX(REPLACE(DATABASE(), '`', '``'))")
        self.prefix = f"`{bytes.fromhex(to_bytes(name).decode()).decode()}`."
        await self.read_uses(execute)


def is_clean_up(sql: object) -> bool:
    return start_of(sql).startswith(_CLEAN_UPS)


async def leave(execute: Execute, tags: Sequence[Tag], proves: bool, is_bare: bool = False) -> None:
    """Take these permissions back. If this `proves`, it raises unless the first tag still has its lock."""
    first, written = tags[0], [tag for tag in tags if tag.is_written_by_client]
    checks_uses = proves and first.uses is not None
    if checks_uses and is_bare:
        checks_uses = int((await execute("SELECT ROW_COUNT()"))[0]) != 0
    if texts := ",".join(tag.text for tag in tags if not tag.is_written_by_client):
        server_proves = proves and not first.is_written_by_client
        await execute(statement("mysql", "leave", "{}").format(f"'{texts}'", str(server_proves).upper()))
    for start in range(0, len(written), _CUTS_MAX):
        await execute(_cutting(written[start : start + _CUTS_MAX]))
    if checks_uses:
        await _check_uses(execute, first)


def _cutting(tags: Sequence[Tag]) -> str:
    rest = "@holdfast_passed"
    for tag in tags:
        rest = f"REPLACE({rest}, {tag.literal}, _binary'')"
    return _CUT.format(rest)


async def _check_uses(execute: Execute, tag: Tag) -> None:
    count, autocommits = await execute(
        f"SELECT COUNT(*), @@autocommit FROM {tag.prefix}holdfast_guards WHERE name = _binary'{tag.first}' "
        f"AND (uses ^ {tag.uses}) >> 26 & 4294967295 = 0 AND (uses - {tag.uses}) & 25165824 = 0"
    )
    if not int(count):
        await execute("ROLLBACK")
        await execute("START TRANSACTION READ ONLY")
        rest = "its later writes may have committed by themselves" if int(autocommits) else "it is rolled back"
        refuse_lost_lock(f"the work has lost the lock, as by a deadlock that it caught; {rest} (LK010)")
