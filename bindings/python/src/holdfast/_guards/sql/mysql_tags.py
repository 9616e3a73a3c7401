# SPDX-License-Identifier: MIT
"""The statements around the work under a lock on MySQL. docs/internals/transaction-locks.md has their rules."""

from __future__ import annotations

import os
from collections.abc import Awaitable, Callable, Sequence
from typing import Any

from ..refusals import is_out_of_reach
from .statements import start_of, statement

Execute = Callable[[str], Awaitable[Any]]

_CUTS_MAX = 50  # in one statement, because each is a nested call
NOTHING = "DO 'holdfast'"
_CLEAN_UPS = ("CALL holdfast_leave(", "SELECT NULLIF(REPLACE(", NOTHING)


class Tag:
    """One call's entry in @holdfast_passed, which holdfast_enter writes."""

    def __init__(self, digests: Sequence[str], stamps: Sequence[str]) -> None:
        self.text, self.digests, self.stamps = os.urandom(16).hex(), ",".join(digests), ",".join(stamps) or "-"


def is_clean_up(sql: object) -> bool:
    return start_of(sql).startswith(_CLEAN_UPS)


async def leave(execute: Execute, tags: Sequence[Tag], proves: bool) -> None:
    """Take these permissions back. If this `proves`, it raises unless the first tag still has its lock.

    After the work's USE of another database, the routine may be out of reach. The permissions then end without a proof.
    """
    texts = ",".join(tag.text for tag in tags)
    try:
        await execute(statement("mysql", "leave", "{}").format(f"'{texts}'", str(proves).upper()))
    except Exception as error:
        if not is_out_of_reach(error):
            raise
        for start in range(0, len(tags), _CUTS_MAX):
            await execute(_cutting(tags[start : start + _CUTS_MAX]))


def _cutting(tags: Sequence[Tag]) -> str:
    """Only the server knows the whole text of an entry."""
    rest = "@holdfast_passed"
    for tag in tags:
        start = f"_binary'[{tag.text}'"
        middle = f"SUBSTRING_INDEX(SUBSTRING_INDEX(@holdfast_passed, {start}, -1), _binary']', 1)"
        rest = f"REPLACE({rest}, CONCAT({start}, {middle}, _binary']'), _binary'')"
    return f"SELECT NULLIF({rest}, _binary'') INTO @holdfast_passed"
