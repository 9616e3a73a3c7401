# SPDX-License-Identifier: MIT
"""A plain lock around the statements of Django or SQLAlchemy, and the snapshots from before a lock."""

import gc
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, nullcontext, suppress

import pytest
import sqlalchemy.orm
from django.db.transaction import atomic

import holdfast
from async_databases import DEPOSIT, opened, run, through
from databases import Bank, connect, only
from holdfast import _caller
from holdfast._guards.frameworks.old_reads import are_current
from holdfast._guards.sql.statements import only_reads
from support import PATIENCE, in_loop, until

FRAMEWORKS = ("session", "core", "django")


class Row(sqlalchemy.orm.declarative_base()):
    __tablename__ = "account"
    id = sqlalchemy.Column(sqlalchemy.Integer, primary_key=True)
    balance = sqlalchemy.Column(sqlalchemy.Integer)


@only(*FRAMEWORKS)
@pytest.mark.parametrize("commits", [True, False])
def test_it_lasts_until_the_end_of_its_writes(bank, local, name, commits):
    with suppress(KeyError), bank.begun():
        with local.lock(name) as lock:
            bank.deposit()
        assert local.holder(name) and not lock.held
        if not commits:
            raise KeyError
    assert not local.holder(name) and bank.balance == commits


@only(*FRAMEWORKS)
def test_a_lock_for_other_work_ends_with_its_block(bank, local, name):
    with bank.begun():
        bank.deposit()
        with local.lock(name):
            bank.value("SELECT balance FROM account")
        bank.deposit()
        with local.semaphore(name + "s", 2):
            bank.deposit()
        assert not local.holder(name) and not local.holder(name + "s")
    assert bank.balance == 3


@only(*FRAMEWORKS)
def test_a_commit_inside_the_block_keeps_the_lock(bank, local, name):
    with local.lock(name):
        for _ in range(2):
            with bank.begun():
                bank.deposit()
            assert local.holder(name)
    assert not local.holder(name)


@only("psycopg-django", "pymysql-session")
def test_the_caller_takes_a_kept_lock_again_and_nobody_else(bank, local, name):
    def is_busy(lock):
        with ThreadPoolExecutor() as pool:
            return not pool.submit(lock.acquire, blocking=False).result(PATIENCE)

    with bank.begun():
        for lock in local.all(local.lock(name), local.lock(name + "b")), local.lock(name), local.lock(name, timeout=0):
            with lock:
                bank.run(f"UPDATE account SET balance = {bank.value('SELECT balance FROM account') + 1}")
                assert not local.lock(name).acquire(blocking=False)
            assert is_busy(local.lock(name)) and local.holder(name)
        for kind in local.writer, local.reader:
            with kind(name + "rw", timeout=0):
                bank.deposit()
    assert bank.balance == 5 and not any(local.holder(name + end) for end in ("", "b", "rw"))


@only("sqlite3-session")
def test_changes_that_are_flushed_after_the_block_keep_it_too(bank, local, name):
    lock = local.lock(name)
    lock.acquire()
    bank.db.get(Row, 1).balance += 1
    lock.release()
    assert local.holder(name)
    bank.db.commit()
    assert not local.holder(name) and bank.balance == 1


@only("psycopg-session", "psycopg-django")
def test_a_loss_before_the_commit_rolls_back(bank, local, name):
    with pytest.raises(holdfast.LockLost, match="rolled back"), bank.begun():
        with local.lock(name):
            bank.deposit()
        local.close()
    assert bank.balance == 0


@only("psycopg-session")
@pytest.mark.parametrize("flushes", [True, False])
def test_a_writer_with_open_writes_cannot_be_downgraded(bank, local, name, flushes):
    with bank.begun(), local.writer(name) as writer:
        bank.db.get(Row, 1).balance += 1
        if flushes:
            bank.db.flush()
        with pytest.raises(holdfast.Unsupported, match="commit first"):
            writer.downgrade()


@only("sqlite3-session")
def test_only_a_change_under_the_lock_keeps_it(bank, local, name):
    row = bank.db.get(Row, 1)
    row.balance = 1
    with local.lock(name):
        pass
    assert not local.holder(name)
    for number, change in enumerate([lambda: setattr(row, "balance", 2), lambda: bank.db.add(Row(id=2))]):
        with local.lock(f"{name}:{number}"):
            change()
        assert local.holder(f"{name}:{number}")
    bank.db.commit()
    assert not local.holder(f"{name}:0") and not local.holder(f"{name}:1")


@only("sqlite3-django", "sqlite3-session")
def test_a_lock_costs_the_same_however_many_are_kept(bank, name):
    def calls_of_a_lock(number):
        events = []
        sys.setprofile(lambda *event: events.append(event[1]))
        try:
            lock(number)
        finally:
            sys.setprofile(None)
        return len(events)

    def lock(number):
        with memory.lock(f"{name}:{number}"):
            bank.deposit()

    before = len(_caller.registered())
    with holdfast.Store("memory:") as memory, bank.begun():
        counts = [calls_of_a_lock(number) for number in range(300)]
        gc.collect()
        assert memory.holder(f"{name}:0") and sum(each is not None for each in _caller.registered()) < before + 10
    assert min(counts[-20:]) < 1.2 * min(counts[10:30])


@only("psycopg-django", "psycopg-session")
def test_a_fixed_lease_does_not_bound_the_wait_for_the_commit(bank, local, name):
    with bank.begun():
        with local.lock(name, lease=2):
            bank.deposit()
        time.sleep(2.5)
        assert local.holder(name)
        for _ in range(5):
            with local.lock(name, lease=2):
                bank.deposit()
                time.sleep(0.5)
    assert bank.balance == 6 and not local.holder(name)


@only("sqlite3-django")
def test_a_fixed_lease_bounds_each_block(bank, local, name):
    with pytest.raises(holdfast.LockLost, match="lock_only"), bank.begun():
        with local.lock(name, lease=1.5):
            bank.deposit()
        with pytest.raises(holdfast.LockLost), local.lock(name, lease=1.5):
            until(lambda: not local.holder(name))
    assert bank.balance == 0


@only("psycopg-core")
def test_statements_that_no_transaction_will_commit_do_not_keep_it(bank, local, name):
    with bank.engine.connect().execution_options(isolation_level="AUTOCOMMIT") as connection:
        with local.lock(name):
            connection.exec_driver_sql(DEPOSIT)
        assert not local.holder(name)
    with bank.db.begin(), sqlalchemy.orm.Session(bank.db, join_transaction_mode="create_savepoint") as of_test:
        with local.lock(name):
            of_test.get(Row, 1).balance += 1
            of_test.commit()
        assert not local.holder(name)


@through("session", "core")
@in_loop
async def test_under_asyncio(bank, way, local, name):
    async with opened(bank, way) as db:
        for _ in range(2):
            async with local.lock(name):
                await run(db, DEPOSIT)
            assert local.holder(name)
        await db.commit()
        assert not local.holder(name) and bank.balance == 2


@only("pymysql-session", "mysqldb-session", "mysqldb-core", "psycopg-session")
@pytest.mark.parametrize("form", ["plain", "commit after the block", "lock_in", "join"])
def test_a_crowd_that_has_read_its_user_loses_nothing(bank, local, name, form):
    together = threading.Barrier(6)

    def deposit(own):
        own.run(f"UPDATE account SET balance = {own.value('SELECT balance FROM account') + 1}")

    def request(_):
        with closing(Bank(f"{bank.driver}-{bank.layer}", bank.url)) as own:
            own.value("SELECT balance FROM account")
            together.wait(PATIENCE)
            if form in ("lock_in", "join"):
                holdfast.lock_in(own.db, name) if form == "lock_in" else local.lock(name).join(own.db)
                deposit(own)
            else:
                with local.lock(name, timeout=PATIENCE):
                    deposit(own)
                    if form == "plain":
                        own.db.commit()
            own.db.commit()

    with ThreadPoolExecutor(6) as pool:
        list(pool.map(request, range(6)))
    assert bank.balance == 6


@only("pymysql-session")
@pytest.mark.parametrize(
    "earlier", ["INSERT INTO account VALUES(2, 0)", "SELECT 1 FROM account WHERE id = 2 FOR UPDATE"]
)
@pytest.mark.parametrize("has_rival", [True, False])
def test_a_snapshot_that_cannot_be_renewed_refuses_a_write_after_an_old_read(bank, local, name, earlier, has_rival):
    bank.value("SELECT balance FROM account")
    bank.run(earlier)
    if has_rival:
        bank.outside("UPDATE account SET balance = 7 WHERE id = 1")
    with local.lock(name + "report"):
        bank.value("SELECT balance FROM account")  # nothing is written under this lock
    with local.lock(name + "log"):
        bank.run("INSERT INTO account VALUES(3, 0)")  # this rests on no read
    with local.lock(name):
        bank.value("SELECT balance FROM account WHERE id = 1")
        with pytest.raises(holdfast.TransactionError, match="lock_only") if has_rival else nullcontext():
            bank.deposit()
    bank.db.commit()
    assert bank.outside("SELECT balance FROM account WHERE id = 1") == (7 if has_rival else 1)


@only("pymysql-session")
def test_an_old_read_of_a_row_that_a_rival_is_changing_is_refused_at_once(bank, local, name):
    bank.value("SELECT balance FROM account")
    bank.run("INSERT INTO account VALUES(2, 0)")
    with bank.rival() as rival, local.lock(name):
        rival.run("UPDATE account SET balance = 7 WHERE id = 1")
        bank.value("SELECT balance FROM account WHERE id = 1")
        with pytest.raises(holdfast.TransactionError, match="lock_only"):
            bank.run("INSERT INTO account VALUES(3, 0)")
    with pytest.raises(holdfast.TransactionError, match="rolled back"):
        bank.db.commit()


@only("pymysql-plain")
@pytest.mark.parametrize(
    ("query", "is_checked"),
    [
        ("SELECT balance FROM `account` AS a WHERE 'select (' <> '%%'", True),
        ("SELECT sum(x) FROM (SELECT balance x FROM account LIMIT 5) a;\n", True),
        ("SELECT EXISTS (SELECT 1 FROM account WHERE balance > 0)", True),
        ("WITH a AS (SELECT sum(balance) FROM account) SELECT * FROM a", True),
        ("SELECT balance FROM account UNION SELECT 0", False),
        ("SELECT * FROM total, account WHERE id = 0 OR sum >= 0", False),
        ("SELECT total_balance()", False),
    ],
)
def test_no_part_of_a_query_escapes_the_check_of_old_reads(bank, query, is_checked):
    bank.outside(
        "CREATE OR REPLACE VIEW total AS SELECT sum(balance) sum FROM account",
        "CREATE FUNCTION IF NOT EXISTS total_balance() RETURNS INT READS SQL DATA RETURN (SELECT sum FROM total)",
    )
    with closing(connect("pymysql", bank.url)) as db:
        assert are_current(db, [(query, ())]) == is_checked
        db.rollback()
        db.cursor().execute("SELECT * FROM account")
        bank.outside(DEPOSIT)
        assert not are_current(db, [(query, ())])


@only("pymysql-session", "mysqldb-session")
def test_a_lock_commits_no_write_of_the_drivers_cursor(bank, name):
    bank.value("SELECT balance FROM account")
    bank.db.connection().connection.cursor().execute(DEPOSIT)
    holdfast.lock_in(bank.db, name)
    bank.db.rollback()
    assert bank.balance == 0


@only("pymysql-session", "mysqldb-core")
@pytest.mark.parametrize("column", ["balance", "sha2('a', 256), hex(id), unhex('aa'), utc_timestamp()", "'update'"])
def test_a_lock_inside_a_joined_job_follows_a_login(bank, name, column):
    with bank.db.begin():
        bank.value(f"SELECT {column} FROM account")
        with bank.rival() as rival:
            holdfast.lock_in(rival.db, name)
            rival.deposit()
            rival.db.commit()
        with holdfast.once_in(bank.db, name + "key"):
            holdfast.lock_in(bank.db, name)
            assert bank.value("SELECT balance FROM account") == 1


@pytest.mark.parametrize(
    "rest", ["'a', bump(), 'b'", r"'\'', bump(), '\''", "`'`, bump(), `'`", "1 -- '\n, bump() -- '", "1; DELETE FROM t"]
)
def test_no_literal_hides_a_write(rest):
    assert not only_reads(f"SELECT {rest}")


@only("mysqldb-core")
def test_a_level_that_the_program_has_chosen_keeps_its_snapshot(bank, local, name):
    bank.db.execution_options(isolation_level="REPEATABLE READ")
    bank.value("SELECT balance FROM account")
    bank.outside(DEPOSIT)
    with local.lock(name):
        assert bank.value("SELECT balance FROM account") == 0


@only("mysqldb-django", "psycopg-django")
def test_django_at_repeatable_read(bank, local, name):
    def deposit():
        with local.lock(name):
            bank.value("SELECT balance FROM account")
            bank.deposit()

    level = "repeatable read" if bank.dialect == "mysql" else pytest.importorskip("psycopg").IsolationLevel(3)
    bank.db.close()
    bank.db.settings_dict["OPTIONS"] = {"isolation_level": level}
    with atomic(bank.db.alias):
        deposit()
    with pytest.raises(holdfast.TransactionError, match="older than that lock"), atomic(bank.db.alias):
        bank.value("SELECT balance FROM account")
        bank.outside(DEPOSIT)
        deposit()
    assert bank.balance == 2
