# SPDX-License-Identifier: MIT
"""The schema of a release is upgraded while its clients run. tests/compat/released/check-released runs this file."""

import os
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from database import DIALECT, Session, apply_schema
from support import output, refused, stamp
from test_install import new_database, start_afresh
from test_scopes import Scope, done

WAIT = [] if DIALECT == "sqlite" else [1000]


def check_scopes(new: Session, fence: int) -> None:
    """The new routines read the release's mark, and refuse a commit in a scope whichever schema was applied last."""
    new.begin()
    assert Scope(new, stamp(fence)).state == done()
    if DIALECT == "postgresql":
        Scope(new, key=b"other")
        with refused("LK011"):
            new("COMMIT")
    new.rollback()


def test_upgrade(empty_database: str) -> None:
    released = output(os.environ["HF_RELEASED"], "schema", "--guards", DIALECT)
    apply_schema(empty_database, released)
    old, new = Session(empty_database), Session(empty_database)
    old.begin()
    old("guard", stamp(2))
    old("once", "job", "", 10**9)
    upgrade = ThreadPoolExecutor(1).submit(apply_schema, empty_database)
    if DIALECT == "postgresql":  # the other databases may wait for the transaction
        upgrade.result(60)
    old("complete", "job", b"paid")
    old("COMMIT")
    upgrade.result(60)
    for fence in 3, 5:
        with refused("LK001"):
            new.transact("join", stamp(1), *WAIT)
        new.transact("join", stamp(fence), *WAIT)
        new.transact("try_once", f"job{fence}", "", 10**9, *WAIT)
        with refused("LK001"):
            old.guard(stamp(2))
        with refused("LK006"):
            old.transact("once", f"job{fence}", "", 10**9)
        old.guard(stamp(fence + 1))
        assert bytes(new("result", "job")[0][1]) == b"paid"
        if DIALECT != "sqlite":
            check_scopes(new, fence + 1)
        apply_schema(empty_database, released)  # an old program starts
    if DIALECT == "postgresql":
        triggers = new("SELECT DISTINCT tgfoid::regproc::text FROM pg_trigger WHERE tgname = 'holdfast_at_commit'")
        assert triggers == [("holdfast_check_commit",)]
    apply_schema(empty_database)
    new.guard(stamp(9))


def test_the_loss_of_the_releases_tables_is_noticed(tmp_path: Path) -> None:
    session = new_database(tmp_path)
    apply_schema(session.url, output(os.environ["HF_RELEASED"], "schema", "--guards", DIALECT))
    session("DROP TABLE holdfast_done")
    start_afresh(session, "was dropped")
