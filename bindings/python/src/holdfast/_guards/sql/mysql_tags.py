# SPDX-License-Identifier: MIT
"""The statements around the work under a lock on MySQL. src/transaction/transaction-locks.md has their rules."""

import os
from collections.abc import Sequence

from .statements import start_of, statement

NOTHING = "DO 'holdfast'"
CLEAR = statement("mysql", "clear", None)
_CLEAN_UPS = ("CALL holdfast_end_work(", CLEAR, NOTHING)

NO_PROOF, BEFORE_COMMIT, AFTER_WORK = range(3)  # the values of PROVES


def new_tag() -> str:
    return os.urandom(16).hex()


def begin_work(
    tag: str | None, digests: Sequence[str], stamps: Sequence[str], wait_ms: int, shared: Sequence[str] = ()
) -> str:
    """With a tag, this also gives the permission to write. No value needs escaping."""
    lists = (",".join(each) or "-" for each in ((digests, shared, stamps) if shared else (digests, stamps)))
    sql = statement("mysql", "begin_shared" if shared else "begin_work", "{!r}")
    return sql.format(tag or "-", *lists, wait_ms, int(bool(tag)))


def end_work(tags: Sequence[str], proves: int) -> str:
    return statement("mysql", "end_work", "{!r}").format(",".join(tags), proves)


def is_clean_up(sql: object) -> bool:
    return start_of(sql).startswith(_CLEAN_UPS)
