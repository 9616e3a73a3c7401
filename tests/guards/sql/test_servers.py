# SPDX-License-Identifier: MIT
"""What PostgreSQL and MySQL have in common."""

import os
import time
from concurrent.futures import ThreadPoolExecutor
from urllib.parse import urlsplit

import pytest
from database import DIALECT, Session, apply_schema
from support import ROOT, eventually, refused, run, stamp


def test_autocommit_is_refused(new: Session) -> None:
    with refused("LK004"):
        new("guard", stamp(1))
    with refused("LK004|LK011"):
        new("once", "job", "", 1000)
    assert new.count("holdfast_guards") == new.count("holdfast_done") == 0
    new.guard(stamp(1))
    with refused("LK004"):
        new("guard", stamp(1))


@pytest.mark.parametrize("call", [("guard", stamp(1)), ("guard", "")])
def test_ignoring_a_refusal_does_not_help(old: Session, new: Session, call: tuple[str, ...]) -> None:
    new.guard(stamp(2))
    old.begin()
    with refused("holdfast LK"):
        old(*call)
    with refused("aborted|READ ONLY"):
        old.deposit()


def test_open_guard_survives_the_schema_and_blocks_no_other_name(old: Session, new: Session, url: str) -> None:
    old.begin()
    old("guard", stamp(1))
    old("once", "job", "", 1000)
    for name in "abxy":
        new.guard(stamp(1, name=name))
        new.transact("once", name, "", 1000)
    applied = ThreadPoolExecutor(1).submit(apply_schema, url)
    if DIALECT == "postgresql" or "MariaDB" in new("SELECT version()")[0][0]:
        applied.result(60)
    else:  # MySQL's CREATE PROCEDURE waits for each transaction that has called the procedure
        eventually(lambda: "metadata lock" in str(new("SHOW PROCESSLIST")))
    old("COMMIT")
    applied.result(60)
    assert new.count("holdfast_guards") == 5


def test_prune_deletes_only_old_rows(old: Session, new: Session) -> None:
    new.begin()
    for number in range(1100):
        new("guard", stamp(1, name=str(number)))
    new("once", "expired", "", 1)
    new("once", "kept", "", 10**9)
    new("COMMIT")
    new.age_guards(0.2)
    new.guard(stamp(1, name="7"))
    new.guard(stamp(1))
    new.age_guards(7.9)
    old.begin()
    old("guard", stamp(1))
    time.sleep(0.02)
    new("CALL holdfast_prune()")
    assert (new.count("holdfast_guards"), new.count("holdfast_done")) == (2, 1)
    assert new("result", "kept")
    with refused("LK003|invalid transaction termination"):
        old("CALL holdfast_prune()")


def test_prune_passes_over_rows_that_are_in_use(old: Session, new: Session, url: str) -> None:
    new.begin()
    for number in range(300):
        new("guard", stamp(1, name=str(number)))
        new("once", f"größe:{number}", "", 1)
    new("COMMIT")
    new.age_guards(9)
    time.sleep(0.02)
    old.begin()
    old("guard", stamp(2, name="7"))
    old("once", "größe:7", "", 10**9)
    pool = ThreadPoolExecutor(2)
    for pruning in [pool.submit(Session(url), "CALL holdfast_prune()") for _ in range(2)]:
        pruning.result(30)
    old("COMMIT")
    assert (new.count("holdfast_guards"), new.count("holdfast_done")) == (1, 1)
    with refused("LK001"):
        new.guard(stamp(1, name="7"))


def test_documented_rights_are_enough(new: Session, url: str) -> None:
    new("CREATE USER worker")
    if DIALECT == "postgresql":
        new("GRANT SELECT, INSERT, UPDATE, DELETE ON holdfast_guards, holdfast_done TO worker")
    else:
        for name in ("guard", "open", "close", "join", "prune"):
            new(f"GRANT EXECUTE ON PROCEDURE holdfast_{name} TO worker")
        new("GRANT SELECT ON holdfast_done TO worker")
    worker = Session(url.replace("app@", "worker@"))
    worker.begin()
    worker("guard", stamp(2))
    worker("once", "job", "", 10**9)
    worker("join", stamp(2), 1000)
    worker("once", "expired", "", 1)
    worker("COMMIT")
    time.sleep(0.02)
    worker("CALL holdfast_prune()")
    assert new.count("holdfast_done") == 1
    assert bytes(worker("result", "job")[0][1]) == b"paid"
    with refused("LK001"):
        worker.guard(stamp(1))


def test_server_timeout_ends_a_frozen_holder(old: Session, new: Session) -> None:
    old.begin()
    old("guard", stamp(1))
    old.deposit()
    old("SET SESSION wait_timeout = 1" if DIALECT == "mysql" else "SET LOCAL idle_in_transaction_session_timeout = 200")
    new.transact("guard", stamp(2), deposit=True)
    assert new.balance() == 10


def test_jdbc_example(new: Session, url: str) -> None:
    driver, jar = ("mariadb", "mariadb-java-client") if DIALECT == "mysql" else (DIALECT, DIALECT)
    java = [
        "java",
        "-XX:TieredStopAtLevel=1",
        "-cp",
        f"/usr/share/java/{jar}.jar",
        ROOT / "examples/guards/Deposit.java",
    ]
    database = f"jdbc:{driver}://127.0.0.1:{urlsplit(url).port}/bank?user=app"
    for fence, code in [(2, 0), (1, 79)]:
        result = run(*java, database, env={**os.environ, "HOLDFAST_STAMP": stamp(fence)})
        assert result.returncode == code, result.stderr
    assert new.balance() == 10
