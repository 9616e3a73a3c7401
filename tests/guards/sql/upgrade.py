# SPDX-License-Identifier: MIT
"""The last release's schema is upgraded while its clients run. tests/compat/released/check-released runs this file."""

import json
import os
import re
import threading
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from database import DIALECT, Session, apply_schema
from protection import DEPOSIT, IS_MYSQL, OWN_LOCK, doctor, guarded, protect
from support import HOLDFAST, eventually, output, refused, stamp
from test_bound_rules import DEPOSIT_OF_OWN, tenant
from test_install import new_database, only
from test_lock import locked
from test_take_over import enter, take_over

RELEASED = os.environ["HF_RELEASED"]
OLD_SCHEMA = output(RELEASED, "schema", "--guards", DIALECT)
REPLACING = output(HOLDFAST, "schema", "--guards", *["--replace"] * IS_MYSQL, DIALECT)


def test_no_deposit_is_lost_during_the_upgrade(tmp_path: Path) -> None:
    """A stamp is used after its lock was released, so only the database keeps the deposits apart."""
    session, confirmed, stop = new_database(tmp_path), Counter[str](), threading.Event()
    apply_schema(session.url, OLD_SCHEMA)
    session("CREATE TABLE account AS SELECT 1 AS id, 0 AS balance")

    def with_stamp(own: Session, command: str) -> None:
        store = f"sqlite://{tmp_path}/locks.db?server-timeout=60s"
        held = output(command, "run", "--store", store, "account:1", "printenv", "HOLDFAST_STAMP")
        own.transact("guard", held.strip(), deposit=True)

    def with_transaction_lock(own: Session) -> None:
        names = json.dumps(["account:1"]) if IS_MYSQL else ["account:1"]
        own.transact("lock", names, 60_000, level="READ COMMITTED", deposit=True)

    ways = {"old": lambda own: with_stamp(own, RELEASED), "new": lambda own: with_stamp(own, HOLDFAST)}
    if DIALECT != "sqlite":
        ways["transaction lock"] = with_transaction_lock

    def work(way: str) -> None:
        own = Session(session.url)
        while not stop.wait(0.01):
            try:
                ways[way](own)
                confirmed[way] += 1
            except Exception as error:
                if not re.search("LK001|PROCEDURE .* does not exist", str(error)):  # MySQL drops what it replaces
                    raise

    def await_deposits() -> None:
        before = confirmed.copy()
        for way, worker in workers.items():
            eventually(lambda: worker.done() or confirmed[way] >= before[way] + 5)

    with ThreadPoolExecutor(len(ways)) as pool:
        try:
            workers = {way: pool.submit(work, way) for way in ways if way != "new"}
            await_deposits()
            apply_schema(session.url, REPLACING)
            workers["new"] = pool.submit(work, "new")
            await_deposits()
            apply_schema(session.url, OLD_SCHEMA)  # an old program starts
            await_deposits()
        finally:
            stop.set()
    for worker in workers.values():
        worker.result()
    assert session.balance() == 10 * confirmed.total()
    assert DIALECT == "sqlite" or "fine schema: the schema is current" in doctor(session.url)


def test_the_releases_rule_goes_on_working(tmp_path: Path) -> None:
    if DIALECT == "sqlite":
        return
    session = new_database(tmp_path)
    apply_schema(session.url, OLD_SCHEMA)
    session("CREATE TABLE account AS SELECT 1 AS id, 0 AS balance")
    if IS_MYSQL:
        apply_schema(session.url, output(RELEASED, "schema", "--protect", "account", "--lock", OWN_LOCK, DIALECT))
    else:
        protect(session, lock=OWN_LOCK)
    for text in REPLACING, OLD_SCHEMA:  # the upgrade, and then the start of an old program
        apply_schema(session.url, text)
        with refused("needs the lock 'account:1'"):
            session(DEPOSIT)
        with guarded(session, "account:1"):
            session(DEPOSIT)
            session("INSERT INTO account VALUES (2, 0)")
        assert "account: the rule is in force" in doctor(session.url)
    with locked(session, "account:1"):
        pass
    with refused("LK001"):
        session.guard(stamp(1))
    session.guard(stamp(2))
    assert session.balance() == 20


@only("postgresql")
def test_a_bound_rule_works_beside_the_releases_clients(tmp_path: Path) -> None:
    url = new_database(tmp_path).url
    own, other = tenant(url, "own", OLD_SCHEMA), tenant(url, "other", OLD_SCHEMA)
    protect(own, lock=OWN_LOCK)
    protect(other, lock=OWN_LOCK)
    apply_schema(own.url)
    for _ in "upgraded", "after the release's routines were put back":
        own("COMMENT ON FUNCTION holdfast_schema_digest IS NULL")
        apply_schema(own.url, OLD_SCHEMA)
        own.transact("guard", stamp(1), deposit=True)
        with refused("LK012"):
            other.transact(f"SELECT holdfast_guard(?); {DEPOSIT_OF_OWN}", stamp(1))
        apply_schema(own.url)
    assert "the rule is in force" in output(RELEASED, "doctor", "--guards", own.url)


def test_take_over_in_the_releases_database(tmp_path: Path) -> None:
    if DIALECT == "sqlite":
        return
    old = new_database(tmp_path)
    apply_schema(old.url, OLD_SCHEMA)
    old.guard(stamp(2))
    apply_schema(old.url, REPLACING)
    take_over(old, 1)
    apply_schema(old.url, OLD_SCHEMA)  # an old program starts
    silent, later = Session(old.url), Session(old.url)
    enter(silent, stamp(3))
    assert "take-over has ended" in enter(later, stamp(4))
    later("COMMIT")
    with refused("LK001"):
        old.guard(stamp(3))
    old.guard(stamp(5))
