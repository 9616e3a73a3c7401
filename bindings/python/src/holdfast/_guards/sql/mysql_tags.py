# SPDX-License-Identifier: MIT
"""The statements around the work under a lock on MySQL. docs/internals/transaction-locks.md has their rules."""

from __future__ import annotations

import os
from collections.abc import Awaitable, Callable, Sequence
from typing import Any

from ..refusals import is_out_of_reach, may_not_read, refuse_lost_lock
from .statements import start_of, statement

Execute = Callable[[str], Awaitable[Any]]

_CUT = "SELECT NULLIF({}, _binary'') INTO @holdfast_passed"
_CUTS_MAX = 50  # in one statement, because each is a nested call
NOTHING = "DO 'holdfast'"
_CLEAN_UPS = ("CALL holdfast_leave(", "SELECT NULLIF(REPLACE(", NOTHING)


class Tag:
    """One call's entry in @holdfast_passed. On the schema of 0.8, the client writes, proves and removes it."""

    is_written_by_client = False
    uses: int | None = None  # of the first name's row, if the client has read it
    database_crc = 0  # read together with `uses`

    def __init__(self, digests: Sequence[str], stamps: Sequence[str]) -> None:
        self.text, self.first = os.urandom(16).hex(), digests[0]
        self.digests, self.stamps = ",".join(digests), ",".join(stamps) or "-"

    @property
    def literal(self) -> str:
        return f"_binary'[{self.text},{self.stamps},{self.digests}]'"

    @property
    def entry(self) -> str:
        """An expression for the whole entry. Only the server knows the text of one that holdfast_enter has written."""
        if self.is_written_by_client:
            return self.literal
        start = f"_binary'[{self.text}'"
        middle = f"SUBSTRING_INDEX(SUBSTRING_INDEX(@holdfast_passed, {start}, -1), _binary']', 1)"
        return f"CONCAT({start}, {middle}, _binary']')"

    async def write(self, execute: Execute) -> None:
        self.is_written_by_client = True  # the reply may be lost
        await execute(f"SELECT CONCAT_WS(_binary'', @holdfast_passed, {self.literal}) INTO @holdfast_passed")

    async def read_uses(self, execute: Execute) -> bool:
        """Return False if this account can have no proof."""
        try:
            uses, database_crc = await execute(
                f"SELECT uses, CRC32(DATABASE()) FROM holdfast_guards WHERE name = _binary'{self.first}'"
            )
        except Exception as error:
            if may_not_read(error):
                return False
            raise
        self.uses, self.database_crc = int(uses), int(database_crc)
        return True


def is_clean_up(sql: object) -> bool:
    return start_of(sql).startswith(_CLEAN_UPS)


async def leave(execute: Execute, tags: Sequence[Tag], proves: bool, is_bare: bool = False) -> None:
    """Take these permissions back. If this `proves`, it raises unless the first tag still has its lock."""
    first, to_cut = tags[0], [tag for tag in tags if tag.is_written_by_client]
    checks_uses = proves and first.uses is not None
    if checks_uses and is_bare:
        checks_uses = int((await execute("SELECT ROW_COUNT()"))[0]) != 0
    if texts := ",".join(tag.text for tag in tags if not tag.is_written_by_client):
        server_proves = proves and not first.is_written_by_client
        try:
            await execute(statement("mysql", "leave", "{}").format(f"'{texts}'", str(server_proves).upper()))
        except Exception as error:
            if not is_out_of_reach(error):
                raise
            to_cut = list(tags)
    for start in range(0, len(to_cut), _CUTS_MAX):
        await execute(_cutting(to_cut[start : start + _CUTS_MAX]))
    if checks_uses:
        await _check_uses(execute, first)


def _cutting(tags: Sequence[Tag]) -> str:
    rest = "@holdfast_passed"
    for tag in tags:
        rest = f"REPLACE({rest}, {tag.entry}, _binary'')"
    return _CUT.format(rest)


async def _check_uses(execute: Execute, tag: Tag) -> None:
    try:
        passes, autocommits = await execute(
            f"SELECT COUNT(*) OR CRC32(DATABASE()) <> {tag.database_crc}, @@autocommit "
            f"FROM holdfast_guards WHERE name = _binary'{tag.first}' "
            f"AND (uses ^ {tag.uses}) >> 26 & 4294967295 = 0 AND (uses - {tag.uses}) & 25165824 = 0"
        )
    except Exception as error:
        if is_out_of_reach(error):
            return
        raise
    if not int(passes):
        await execute("ROLLBACK")
        await execute("START TRANSACTION READ ONLY")
        rest = "its later writes may have committed by themselves" if int(autocommits) else "it is rolled back"
        refuse_lost_lock(f"the work has lost the lock, as by a deadlock that it caught; {rest} (LK010)")
