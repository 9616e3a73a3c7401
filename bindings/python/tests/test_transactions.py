# SPDX-License-Identifier: MIT
"""Guarded transactions, through each driver and framework."""

import signal
import sqlite3
import uuid
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import closing, nullcontext, suppress

import psycopg
import pytest
import sqlalchemy.orm
from django.core.management import call_command
from django.db import connections, transaction

import holdfast
from databases import Bank, only, pgbouncer
from support import PATIENCE, forget, is_free, superseded, until, waiting


@only("")
def test_commit_and_rollback(bank, local, name):
    with local.lock(name).transaction(bank.db) as lock:
        bank.deposit()
        assert lock.owned() and bank.balance == 0
    with pytest.raises(KeyError), lock.transaction(bank.db):
        bank.deposit()
        raise KeyError
    lock.transaction(bank.db)(bank.deposit)()
    assert bank.balance == 2 and is_free(local, name)


@only("")
def test_a_successor_that_only_reads_shuts_a_stale_holder_out(bank, local, name):
    with superseded(local, name) as (stale, successor):
        with successor.transaction(bank.db):
            bank.run("SELECT balance FROM account")
        with pytest.raises(holdfast.Stale, match=f"{name}.*later holder"), stale.transaction(bank.db):
            pytest.fail("entered")
        with successor.transaction(bank.db):  # the connection is usable, and not read-only
            bank.deposit()
        assert successor.owned() and bank.balance == 1


@only("")
def test_an_open_transaction_is_refused_and_left_alone(bank, local, name):
    with transaction.atomic(bank.db.alias) if bank.layer == "django" else nullcontext():
        if bank.layer == "autocommit":
            bank.run("BEGIN")
        bank.deposit()
        for lock in local.lock(name), local.once(name):
            with pytest.raises(holdfast.TransactionError, match="already open"), lock.transaction(bank.db):
                pytest.fail("entered")
        assert bank.balance == 0
        bank.run("COMMIT")
    assert bank.balance == 1


@only("psycopg-plain", "psycopg2-plain", "pymysql-plain", "mysqldb-plain", "session")
def test_an_earlier_snapshot_is_refused(bank, local, name):
    bank.run("SELECT balance FROM account")
    with pytest.raises(holdfast.TransactionError), local.lock(name).transaction(bank.db):
        pytest.fail("entered")


@only("")
def test_transactions_do_not_nest(bank, local, name):
    with local.lock(name).transaction(bank.db):
        with pytest.raises(holdfast.TransactionError), local.lock(name + "b").transaction(bank.db):
            pytest.fail("entered")
        bank.deposit()
    assert bank.balance == 1


@only("")
@pytest.mark.parametrize("end", ["commit", "rollback"])
def test_an_end_inside_the_block_is_an_error(bank, local, name, end):
    with pytest.raises(Exception, match=r"ended inside|forbidden|closed transaction"):
        with local.lock(name).transaction(bank.db):
            getattr(bank.db, end)()
            bank.deposit()
    assert bank.balance == ((bank.driver, bank.layer) == ("sqlite3", "autocommit"))


@only("")
@pytest.mark.parametrize("statement", ["/* batch */ commit", "ROLLBACK"])
def test_an_end_by_a_statement_is_an_error(bank, local, name, statement):
    with pytest.raises(holdfast.TransactionError), local.lock(name).transaction(bank.db):
        bank.run(statement)
        bank.deposit()
    if bank.dialect == "mysql" or bank.layer in ("session", "core", "django"):
        assert bank.balance == 0


@only("session", "core")
def test_a_commit_of_sqlalchemy_does_not_mark_half_a_job(bank, local, name):
    with pytest.raises(holdfast.TransactionError), local.once(name).transaction(bank.db):
        bank.deposit()
        bank.db.commit()
    with local.once(name).transaction(bank.db) as job:
        assert not job.done and bank.balance == 0
    bank.deposit()
    bank.db.commit()
    assert bank.balance == 1


@only("sqlite3-plain", "sqlite3-session", "sqlite3-django")
def test_a_swallowed_error_that_rolls_back(bank, local, name):
    with pytest.raises(holdfast.TransactionError), local.once(name).transaction(bank.db) as job:
        with suppress(Exception):
            bank.run("INSERT OR ROLLBACK INTO account VALUES(1, 0)")
        bank.deposit()
        job.result = "paid"
    assert bank.balance == 0


@only("pymysql-plain", "pymysql-autocommit", "mysqldb-plain")
def test_a_ping_does_not_reconnect_without_the_guard(bank, local, name):
    with pytest.raises(bank.db.OperationalError), local.lock(name).transaction(bank.db):
        session = bank.db.thread_id()
        bank.outside(f"KILL {session}")
        until(lambda: not bank.outside(f"SELECT count(*) FROM information_schema.processlist WHERE id = {session}"))
        bank.db.ping(True)
        bank.deposit()
    assert bank.balance == 0


@only("sqlite3-plain", "psycopg-plain", "psycopg2-plain")
def test_a_transaction_that_began_during_the_wait_is_left_alone(bank, local, name):
    with ThreadPoolExecutor() as pool, local.lock(name):
        waiter = pool.submit(local.lock(name).transaction(bank.db)(bank.deposit))
        until(lambda: waiting(local))
        bank.deposit()
    assert isinstance(waiter.exception(), holdfast.TransactionError) and bank.balance == 0
    bank.db.commit()
    assert bank.balance == 1


@only("mysql")
def test_an_implicit_commit_is_refused(bank, local, name):
    with pytest.raises(holdfast.TransactionError), local.lock(name).transaction(bank.db):
        bank.deposit()
        bank.run("truncate account")
    assert bank.balance == 0


@only("")
def test_after_a_swallowed_error_mark_and_work_agree(bank, local, name):
    aborts = bank.dialect == "postgresql"
    with pytest.raises(holdfast.TransactionError) if aborts else nullcontext(), local.once(name).transaction(bank.db):
        bank.deposit()
        with suppress(Exception):
            bank.run("INSERT INTO account VALUES(1, 0)")
    with local.once(name).transaction(bank.db) as job:
        assert job.done == bank.balance == (not aborts)


@only("")
def test_a_savepoint_inside_the_block(bank, local, name):
    with local.lock(name).transaction(bank.db):
        bank.run("SAVEPOINT mine")
        bank.deposit()
        bank.run("ROLLBACK TO SAVEPOINT mine")
        bank.deposit()
    assert bank.balance == 1


@only("sqlite3-plain")
def test_the_lock_is_held_during_every_statement(bank, local, name):
    for lock, statements in (local.lock(name), 6), (local.once(name), 8):
        held = {}
        bank.db.set_trace_callback(lambda sql, held=held: held.update({sql: bool(local.holder(name))}))
        with lock.transaction(bank.db):
            bank.deposit()
        assert "RELEASE holdfast" in held and all(held.values())
        assert len([sql for sql in held if not sql.startswith(("--", "PRAGMA"))]) == statements


@only("sqlite3-plain")
@pytest.mark.parametrize("kind", ["lock", "once"])
def test_a_loss_does_not_hide_a_commit(bank, local, name, caplog, kind):
    with getattr(local, kind)(name).transaction(bank.db):
        bank.deposit()
        local.break_lock(name)
    assert bank.balance == 1 and "has committed" in caplog.text


@only("sqlite3-plain")
def test_all_guards_each_member_and_shared_locks_say_why_not(bank, local):
    local.all(lambda: ["a", "b"]).transaction(bank.db)(bank.deposit)()
    assert bank.outside("SELECT count(*) FROM holdfast_guards") == 2
    for lock in local.reader("r"), local.semaphore("s", 1):
        with pytest.raises(holdfast.Unsupported, match="stamp"), lock.transaction(bank.db):
            pytest.fail("entered")
        assert not lock.locked()


@only("sqlite3-django")
def test_an_old_django_is_refused(bank, local, name, monkeypatch):
    monkeypatch.delattr(bank.db, "atomic_blocks")  # Django has had it since 4.1
    with pytest.raises(holdfast.Unsupported, match=r"need Django 4\.1 or later"):
        holdfast.install_guards(bank.db)
    with pytest.raises(holdfast.Unsupported, match="upgrade Django"), local.lock(name).transaction(bank.db):
        pytest.fail("entered")
    assert is_free(local, name)


def test_an_old_psycopg_is_refused(local, name, monkeypatch):
    class Old(psycopg.Connection):  # each class is checked once
        def __init__(self):
            pass

    monkeypatch.setattr(psycopg, "__version__", "3.0.18")
    with pytest.raises(holdfast.Unsupported, match=r"need psycopg 3\.1"), local.lock(name).transaction(Old()):
        pytest.fail("entered")
    assert is_free(local, name)


def test_an_old_sqlalchemy_is_refused_where_it_could_hide_a_transaction(local, name, monkeypatch, tmp_path):
    monkeypatch.setattr(sqlalchemy, "__version__", "1.4.54")
    engine = sqlalchemy.create_engine(f"sqlite:///{tmp_path}/bank", poolclass=sqlalchemy.NullPool)
    with sqlalchemy.orm.Session(engine) as session:
        holdfast.install_guards(session)
        local.lock(name).transaction(session)(lambda: None)()
    with engine.connect() as connection, pytest.raises(holdfast.Unsupported, match="pass a Session"):
        local.lock(name).transaction(connection)(pytest.fail)()


@only("psycopg-plain", "psycopg2-plain")
def test_a_guard_that_waits_under_serializable_starts_over(bank, local, name):
    bank.run("SET default_transaction_isolation = serializable")
    bank.db.commit()
    with closing(Bank("psycopg-plain", bank.url)) as stalled, ThreadPoolExecutor() as pool:
        with local.lock(name).transaction(stalled.db):
            local.break_lock(name)
            successor = pool.submit(local.lock(name).transaction(bank.db)(bank.deposit))
            until(lambda: bank.outside("SELECT count(*) FROM pg_locks WHERE NOT granted"))
            stalled.deposit()
        successor.result()
    assert bank.balance == 2


@only("session")
def test_an_object_from_before_the_guard_is_loaded_again(bank, local, name):
    class Account(sqlalchemy.orm.declarative_base()):
        __tablename__ = "account"
        id = sqlalchemy.Column(sqlalchemy.Integer, primary_key=True)
        balance = sqlalchemy.Column(sqlalchemy.Integer)

    with bank.db.begin():
        account = bank.db.get(Account, 1)
    bank.outside("UPDATE account SET balance = 10")
    with local.lock(name).transaction(bank.db):
        account.balance += 1
    with pytest.raises(sqlalchemy.exc.IntegrityError), local.lock(name).transaction(bank.db):
        bank.db.expunge_all()
        bank.db.add(Account(id=1))
        bank.db.flush()
    assert bank.balance == 11


@only("core")
def test_the_autocommit_of_sqlalchemy_is_refused(bank, local, name):
    bank.db.execution_options(isolation_level="AUTOCOMMIT")
    with pytest.raises(holdfast.TransactionError, match="AUTOCOMMIT"), local.lock(name).transaction(bank.db):
        pytest.fail("entered")


@only("django")
def test_the_migration_and_a_silent_rollback_of_django(bank, local, name):
    bank.outside("DROP TABLE holdfast_done")
    once = local.once(name).transaction(bank.db)
    with pytest.raises(holdfast.TransactionError, match="install_guards"), once:
        pytest.fail("entered")
    with pytest.raises(holdfast.TransactionError, match="LK014"):
        call_command("migrate", database=bank.db.alias, verbosity=0)
    bank.outside("CREATE TABLE holdfast_afresh (id int)")
    call_command("migrate", database=bank.db.alias, verbosity=0)
    with pytest.raises(holdfast.TransactionError, match="ended inside"), once:
        transaction.set_rollback(True, bank.db.alias)
    with once as job:
        assert not job.done


@only("")
@pytest.mark.parametrize("result", [b"", bytes(range(256)), {"größe": [1, None]}], ids=["none", "bytes", "json"])
def test_the_row_outlives_the_mark_of_the_store(bank, local, name, result):
    name += "'%s?锁"
    for done in False, True:
        with local.once(name, request="a").transaction(bank.db) as job:
            assert job.done == done
            bank.deposit()
            if not done:
                job.result = result
        assert job.result == result
        forget(local, name)
    with pytest.raises(holdfast.Mismatch), local.once(name, request="b").transaction(bank.db):
        pytest.fail("entered")
    assert local.once(name, request="a").transaction(bank.db)(bank.deposit)() == result
    assert bank.balance == 1


@only("sqlite3-plain")
@pytest.mark.parametrize("committed", [False, True])
def test_a_killed_last_try(bank, local, name, python, committed):
    code = f"""
        import sqlite3
        class Dying(sqlite3.Connection):
            def commit(self):
                super().commit()
                os.kill(os.getpid(), signal.SIGKILL)
        db = sqlite3.connect("bank.db", factory=Dying)
        with store.once(name, tries=1).transaction(db) as job:
            db.execute("UPDATE account SET balance = 1")
            job.result = "paid"
            if not {committed}:
                os.kill(os.getpid(), signal.SIGKILL)
        """
    assert python(None, code).wait(PATIENCE) == -signal.SIGKILL
    with nullcontext() if committed else pytest.raises(holdfast.GaveUp):
        assert local.once(name, tries=1).transaction(bank.db)(bank.deposit)() == "paid"
    assert bank.balance == committed


@only("plain", "sqlite3")
def test_a_job_and_a_lock_share_a_transaction(bank, local, name):
    @local.once(lambda key: name + key).transaction(bank.db, lambda account: local.lock(account))
    def deposit(account, key):
        assert local.holder(account)
        bank.deposit()
        return key

    assert [deposit(name, key) for key in "aba"] == ["a", "b", "a"] and is_free(local, name)
    with superseded(local, name) as (stale, successor):
        local.once(name + "c").transaction(bank.db, successor)(bank.deposit)()
        with pytest.raises(holdfast.Stale), local.once(name + "d").transaction(bank.db, stale):
            pytest.fail("entered")
    assert deposit(name, "d") == "d" and bank.balance == 4


@only("sqlite3-django")
def test_a_transaction_in_a_hook_of_the_last_one(bank, local, name):
    with local.lock(name).transaction(bank.db):
        transaction.on_commit(local.once(name + "b").transaction(bank.db)(bank.deposit), bank.db.alias)
    assert bank.balance == 1


@only("plain")
def test_one_effect_per_period(bank, local, name):
    periods = set()
    while len(periods) < 3:
        with local.once(name, every=0.5).transaction(bank.db) as job:
            bank.deposit()
        periods.add(job.period)
        forget(local, name, every=0.5, period=job.period)
    assert bank.balance == 3


@only("psycopg", "mysql")
def test_pruning(bank, local, name):
    for suffix in "old", "new":
        local.once(name + suffix).transaction(bank.db)(bank.deposit)()
    bank.outside(f"UPDATE holdfast_done SET expires_at = '2001-01-01' WHERE name = '{name}old'")
    holdfast.prune_guards(bank.db)
    assert bank.outside(f"SELECT count(*) FROM holdfast_done WHERE name LIKE '{name}%'") == 1
    local.lock(name).transaction(bank.db)(bank.deposit)()


@only("mysql")
def test_a_swallowed_deadlock_stops_later_writes(bank, local, name):
    with closing(Bank("pymysql-plain", bank.url)) as rival, ThreadPoolExecutor() as pool:
        rival.run("INSERT INTO account VALUES" + ",".join(f"({n}, 0)" for n in range(2, 99)))  # the lighter one loses
        with pytest.raises(holdfast.TransactionError), local.lock(name).transaction(bank.db):
            bank.run("UPDATE account SET balance = 1 WHERE id = 1")
            pool.submit(lambda: (rival.deposit(), rival.db.rollback()))
            with pytest.raises(Exception, match="Deadlock"):
                bank.run("UPDATE account SET balance = 1 WHERE id = 2")
            bank.deposit()
    assert bank.balance == 0


@only("sqlite3-plain")
def test_each_transaction_mode_of_sqlite3(bank, local, name):
    modes = [{"isolation_level": "IMMEDIATE"}, {"isolation_level": "EXCLUSIVE"}]
    modes += [{"autocommit": True}, {"autocommit": False}]
    for number, mode in enumerate(modes):
        with closing(sqlite3.connect(bank.url, **mode)) as db:
            holdfast.install_guards(db)
            for _ in range(2):
                with local.once(f"{name}{number}").transaction(db):
                    db.execute("UPDATE account SET balance = balance + 1")
                forget(local, f"{name}{number}")
            assert db.in_transaction == (mode == {"autocommit": False})
    assert bank.balance == len(modes)


@only("sqlite3-plain")
def test_a_long_transaction_in_the_file_of_the_locks_loses_its_lock_aloud(bank, name, caplog):
    with holdfast.Store(f"sqlite:{bank.url}", watchdog=1, server_timeout=10) as store:
        with store.lock(name).transaction(bank.db) as lock:
            bank.deposit()
            assert lock.lost.wait(PATIENCE)
    assert bank.balance == 1 and "was lost" in caplog.text


@only("psycopg")
def test_behind_pgbouncer(bank, local, name):
    with pgbouncer(bank.url) as url, closing(Bank(f"{bank.driver}-{bank.layer}", url)) as pooled:
        test_a_successor_that_only_reads_shuts_a_stale_holder_out(pooled, local, name)


@only("plain", "session", "django")
def test_a_timeout_bounds_the_wait_for_a_frozen_holder(bank, local, name):
    setting = {
        "postgresql": "SHOW lock_timeout",
        "mysql": "SELECT @@innodb_lock_wait_timeout",
        "sqlite": "PRAGMA busy_timeout",
    }[bank.dialect]
    with local.lock(name).transaction(bank.db):
        before = bank.value(setting)
    with bank.rival() as frozen, local.once(name + "job").transaction(frozen.db, local.lock(name)):
        local.break_lock(name), local.break_lock(name + "job")
        for form in local.lock(name, timeout=PATIENCE), local.once(name + "job", timeout=PATIENCE):
            with pytest.raises(holdfast.Busy, match="another transaction"), form.transaction(bank.db, timeout=0.05):
                pytest.fail("entered")
        assert is_free(local, name)
    with local.lock(name).transaction(bank.db, timeout=float("inf")):
        assert bank.value(setting) == before
    with local.once(name + "job").transaction(bank.db, timeout=1) as job:
        assert job.done


def test_a_timeout_outlasts_that_of_sqlite(local, name):
    with closing(sqlite3.connect("data.db", timeout=0.01, check_same_thread=False)) as db, ThreadPoolExecutor() as pool:
        holdfast.install_guards(db)
        with closing(sqlite3.connect("data.db")) as writer:
            writer.execute("BEGIN IMMEDIATE")
            waiter = pool.submit(local.lock(name).transaction(db, timeout=PATIENCE)(lambda: "entered"))
            assert not wait([waiter], 0.3).done
        assert waiter.result() == "entered"


@only("plain")
def test_a_store_that_says_done_without_a_row_is_refused(bank, local, name, caplog):
    for _ in range(2):
        local.once(name).transaction(bank.db)(bank.deposit)()
    assert not caplog.text
    bank.outside("DELETE FROM holdfast_done")
    with pytest.raises(holdfast.Mismatch, match="has no mark"):
        local.once(name).transaction(bank.db)(bank.deposit)()
    assert bank.balance == 1


@only("sqlite3-plain")
def test_a_uuid_is_replayed(bank, local, name):
    answer = {"order": uuid.uuid4()}
    assert [local.once(name).transaction(bank.db)(lambda: answer)() for _ in range(2)] == [answer] * 2


@only("psycopg-django")
def test_a_decorator_finds_the_connection_of_each_call(bank, local, name):
    @local.lock(name).transaction(bank.db)
    def on_any_thread():
        assert connections[bank.db.alias].in_atomic_block

    with ThreadPoolExecutor(1) as pool:
        pool.submit(on_any_thread).result()
        pool.submit(connections.close_all).result()
    local.lock(name).transaction(lambda bank: bank.db)(lambda bank: bank.deposit())(bank)
    assert bank.balance == 1
