# SPDX-License-Identifier: MIT
"""How PostgreSQL sees misuse, and the examples for it."""

import os
import time

import pytest
from database import Session, blocked
from support import HOLDFAST, ROOT, output, refused, run, stamp

GUARD = f"holdfast_guard('{stamp(1)}')"
WORK = "UPDATE account SET balance = 10"


@pytest.mark.parametrize(
    "sql", [f"SELECT {GUARD};\n", f"select HOLDFAST{GUARD[8:]}; -- note", f"/* a */ SELECT {GUARD}"]
)
def test_autocommit_in_other_spellings(new: Session, sql: str) -> None:
    with refused("LK004"):
        new(sql)


def test_autocommit_in_the_extended_protocol(new: Session, url: str) -> None:
    pgbench = ["pgbench", "-n", "-t1", "-Mextended", "-f-", f"-Dstamp={stamp(1)}", url]
    assert "LK004" in run(*pgbench, input="SELECT holdfast_guard(:stamp);").stderr
    output(*pgbench, input="BEGIN;\nSELECT holdfast_guard(:stamp);\nCOMMIT;")
    output(*pgbench, input="\\startpipeline\nBEGIN;\nSELECT holdfast_guard(:stamp);\nCOMMIT;\n\\endpipeline")


@pytest.mark.parametrize(
    "sql",
    [
        f"BEGIN; SELECT {GUARD}; {WORK}; COMMIT",
        f"SELECT {GUARD}; -- a\n{WORK}",
        f"DO $$BEGIN PERFORM {GUARD}; {WORK}; END$$",
        "CALL pay()",
    ],
)
def test_whole_transaction_in_one_message(new: Session, sql: str) -> None:
    new(f"CREATE OR REPLACE PROCEDURE pay() LANGUAGE sql AS $$SELECT {GUARD}; {WORK}$$")
    new(sql)
    assert new.balance() == 10


@pytest.mark.parametrize("waits", [False, True])
def test_read_committed_value_from_before_the_guard(old: Session, new: Session, waits: bool) -> None:
    old.begin()
    old("guard", stamp(1))
    old.deposit()
    new.begin()
    new.balance()
    time.sleep(0.01)
    guard = blocked(lambda: new("guard", stamp(2))).result if waits else lambda: new("guard", stamp(2))
    old("COMMIT")
    with refused("LK008") as refusal:
        guard()
    assert refusal.value.pgcode == "40001"


def test_earlier_read_passes_if_nobody_came_between(old: Session, new: Session) -> None:
    old.transact("guard", stamp(1), deposit=True)
    new.begin()
    assert new.balance() == 10
    new("guard", stamp(2))
    new("COMMIT")


@pytest.mark.parametrize("marks", [False, True])
def test_unrelated_names_do_not_conflict_at_serializable(old: Session, new: Session, marks: bool) -> None:
    new.guard(stamp(1))
    new("ANALYZE")
    for name, session in ("a", old), ("b", new):
        session.begin("SERIALIZABLE")
        session("guard", stamp(1, name=name))
        if marks:
            session("once", name, "", 10**9)
    time.sleep(0.01)
    for session in old, new:
        session("SET CONSTRAINTS ALL IMMEDIATE")  # as a commit does
    old("COMMIT")
    new("COMMIT")
    assert new.count("holdfast_guards") == 3


def test_c_example(new: Session, url: str) -> None:
    output(os.environ["HF_DEPOSIT"], "memory:?epoch=1", url)
    result = run(os.environ["HF_DEPOSIT"], "memory:", url)
    assert result.returncode == 1 and "LK002" in result.stderr
    assert new.balance() == 10


def test_psql_example(new: Session, url: str) -> None:
    script = ROOT / "examples/guards/deposit.sh"
    for payment in ("first", "first", "it's another"):
        output(HOLDFAST, "run", "account:1", "--", script, url, payment)
    result = run(script, url, "third", env={**os.environ, "HOLDFAST_STAMP": stamp(1)})
    assert result.returncode != 0 and "LK001" in result.stderr
    assert new.balance() == 20


@pytest.mark.parametrize("payload, is_done", [("", True), ("5 EUR", False)])
def test_psql_example_honours_an_earlier_mark(new: Session, url: str, payload: str, is_done: bool) -> None:
    new("INSERT INTO holdfast_done VALUES ('first', ?, NULL, '1 h', now() + '1 h')", payload)
    result = run(HOLDFAST, "run", "account:1", "--", ROOT / "examples/guards/deposit.sh", url, "first")
    assert (result.returncode == 0, "mismatch" in result.stderr) == (is_done, not is_done)
    assert new.balance() == 0
