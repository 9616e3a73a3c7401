# SPDX-License-Identifier: MIT
"""The schema of a release is upgraded while its clients run. tests/compat/released/check-released runs this file."""

import os
import re
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from database import DIALECT, Session, apply_schema
from protection import DEPOSIT, IS_MYSQL, OWN_LOCK, doctor, guarded, protect
from support import HOLDFAST, ROOT, output, refused, run, schema, stamp
from test_bound_rules import DEPOSIT_OF_OWN, tenant
from test_install import new_database, only, start_afresh
from test_lock import deposit
from test_scopes import Scope, done
from test_take_over import enter, take_over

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


def test_the_releases_doctor_accepts_a_new_schema(tmp_path: Path) -> None:
    session = new_database(tmp_path)
    apply_schema(session.url)
    result = run(os.environ["HF_RELEASED"], "doctor", "--guards", session.url)
    has_option = "--guards" in output(os.environ["HF_RELEASED"], "doctor", "--help")
    assert result.returncode == (0 if has_option else 64), result.stdout


def test_the_doctor_accepts_the_upgraded_schema(tmp_path: Path) -> None:
    session = new_database(tmp_path)
    released = output(os.environ["HF_RELEASED"], "schema", "--guards", DIALECT)
    apply_schema(session.url, released)
    if DIALECT != "sqlite" and released != schema(DIALECT):
        assert "danger schema: the schema is old" in doctor(session.url)
    apply_schema(session.url)
    assert "danger" not in doctor(session.url)


def fingerprint(body: str) -> str:
    value = 0xCBF29CE484222325
    for byte in re.sub(r"(?s)-- [^\n]*|/\*.*?\*/|\*/|_ascii|_binary|_utf8mb4|\s", "", body).encode():
        value = (value ^ byte) * 0x100000001B3 % 2**64
    return f"{value:016x}"


def fingerprints(script: str) -> set[str]:
    """Those of each procedure, on MySQL and on MariaDB."""
    bodies = re.findall(r"(?s)CREATE PROCEDURE IF NOT EXISTS (\w+).*?(BEGIN.*?) ?//\n", script)
    return {f"{name} {fingerprint(text)}" for name, body in bodies for text in (body, body.replace("/*M!", ""))}


@only("mysql")
def test_the_releases_outdated_procedures_are_named_and_replaced(tmp_path: Path) -> None:
    released = output(os.environ["HF_RELEASED"], "schema", "--guards", DIALECT)
    outdated = fingerprints(released) - fingerprints(schema(DIALECT))
    listed = (ROOT / "src/guards/mysql/script.sql").read_text()
    assert [line for line in outdated if line not in listed] == [], "add these lines to `repaired` in script.sql"
    session = new_database(tmp_path)
    apply_schema(session.url, released)
    apply_schema(session.url)
    findings = run(HOLDFAST, "doctor", "--production", "--no-store", "--guards", session.url).stdout
    assert set(re.findall(r"note +schema +(\w+) is outdated", findings)) == {line.split()[0] for line in outdated}
    apply_schema(session.url, output(HOLDFAST, "schema", "--guards", "--replace", DIALECT))
    apply_schema(session.url, released)  # an old program starts
    assert "fine schema: the schema is current" in doctor(session.url)


def test_the_releases_rule_goes_on_working(tmp_path: Path) -> None:
    command = [os.environ["HF_RELEASED"], "schema", DIALECT]
    released = output(*command, "--guards")
    if "holdfast_bypass" not in released:
        return
    session = new_database(tmp_path)
    apply_schema(session.url, released)
    session("CREATE TABLE account AS SELECT 1 AS id, 0 AS balance")
    if IS_MYSQL:
        apply_schema(session.url, output(*command, "--protect", "account", "--lock", OWN_LOCK))
    else:
        protect(session, lock=OWN_LOCK)
    for text in "", released:  # the upgrade, and then the start of an old program
        apply_schema(session.url, text)
        with refused("needs the lock 'account:1'"):
            session(DEPOSIT)
        with guarded(session, "account:1"):
            session(DEPOSIT)
            session("INSERT INTO account VALUES (2, 0)")
        assert "account: the rule is in force" in doctor(session.url)
    deposit(session, "account:1")
    with refused("LK001"):
        session.guard(stamp(1))
    session.guard(stamp(2))
    assert session.balance() == 30
    session("ALTER TABLE account DROP id CASCADE")
    assert "danger rules: account: the rule is broken" in doctor(session.url)
    protect(session)
    assert "danger" not in doctor(session.url)


def test_a_bound_rule_works_beside_the_releases_clients(tmp_path: Path) -> None:
    if DIALECT != "postgresql":
        return
    released = output(os.environ["HF_RELEASED"], "schema", "--guards", DIALECT)
    url = new_database(tmp_path).url
    own, other = tenant(url, "own", released), tenant(url, "other", released)
    has_rules = "holdfast_bypass" in released
    if has_rules:
        protect(own, lock=OWN_LOCK)
        protect(other, lock=OWN_LOCK)
    apply_schema(own.url)
    if has_rules:  # the release's rule stays as it is
        other.transact(f"SELECT holdfast_guard(?); {DEPOSIT_OF_OWN}", stamp(1))
    for _ in "upgraded", "after the release's routines were put back":
        protect(own, lock=OWN_LOCK, bound=True)
        own("COMMENT ON FUNCTION holdfast_schema_digest IS NULL")
        apply_schema(own.url, released)
        own.transact("guard", stamp(1), deposit=True)
        with refused("LK012"):
            other.transact(f"SELECT holdfast_guard(?); {DEPOSIT_OF_OWN}", stamp(1))
    apply_schema(own.url)
    findings = run(os.environ["HF_RELEASED"], "doctor", "--guards", own.url)
    assert findings.returncode == 64 or (findings.returncode == 0 and "the rule is in force" in findings.stdout)


def test_the_doctor_finds_a_replaced_column_of_the_releases_rule(tmp_path: Path) -> None:
    released = output(os.environ["HF_RELEASED"], "schema", "--guards", DIALECT)
    if DIALECT != "postgresql" or "holdfast_bypass" not in released:
        return
    session = new_database(tmp_path)
    apply_schema(session.url, released)
    session("CREATE TABLE account (id INT, balance INT)")
    protect(session, lock=OWN_LOCK, operations=["update"], columns=["balance"])
    apply_schema(session.url)
    for column in "id", "balance":
        session(f"ALTER TABLE account RENAME {column} TO former")
        assert "note rules: account: the rule checks a column that is now named former" in doctor(session.url)
        session(f"ALTER TABLE account ADD {column} INT")
        assert "danger rules: account: the rule is broken" in doctor(session.url)
        session(f"ALTER TABLE account DROP {column}; ALTER TABLE account RENAME former TO {column}")


def test_take_over_in_the_releases_database(tmp_path: Path) -> None:
    if DIALECT == "sqlite":
        return
    old = new_database(tmp_path)
    released = output(os.environ["HF_RELEASED"], "schema", "--guards", DIALECT)
    apply_schema(old.url, released)
    old.guard(stamp(2))
    apply_schema(old.url)
    take_over(old, 1)
    apply_schema(old.url, released)  # an old program starts
    if DIALECT == "postgresql" and "revision" not in released:
        with refused("install the schema of the guards again"):
            take_over(old, 1)
        apply_schema(old.url)
    silent, later = Session(old.url), Session(old.url)
    enter(silent, stamp(3))
    assert "take-over has ended" in enter(later, stamp(4))
    later("COMMIT")
    with refused("LK001"):
        old.guard(stamp(3))
    old.guard(stamp(5))
