# SPDX-License-Identifier: MIT
"""Locks that join an open transaction, and the objects that it has loaded."""

import gc
import time
import uuid
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress
from types import SimpleNamespace

import pytest
import sqlalchemy.orm
from django.db import models, router, transaction
from django.db.migrations.recorder import MigrationRecorder

import holdfast
from async_databases import DEPOSIT, opened, run, through
from databases import Bank, connect, only, pgbouncer
from support import PATIENCE, in_loop, is_free, server, superseded, until, waiting

frameworks = only("session", "core", "django")
orms = only("psycopg-session", "pymysql-session", "django")


class Row(sqlalchemy.orm.declarative_base()):
    __tablename__ = "account"
    id = sqlalchemy.Column(sqlalchemy.Integer, primary_key=True)
    balance = sqlalchemy.Column(sqlalchemy.Integer)


def load(bank):
    """Return the account, as a login would have loaded it."""
    if bank.layer == "session":
        with sqlalchemy.orm.Session(bank.engine) as login:
            return login.get(Row, 1)
    meta = type("Meta", (), {"app_label": uuid.uuid4().hex, "db_table": "account"})
    model = type("Account", (models.Model,), {"balance": models.IntegerField(), "Meta": meta, "__module__": __name__})
    return model.objects.using(bank.db.alias).get(pk=1)


def add_one(bank, account):
    account.balance += 1
    bank.db.add(account) if bank.layer == "session" else account.save()


@frameworks
def test_the_lock_lasts_until_the_commit_or_rollback(bank, local, name):
    with bank.begun():
        bank.run("SELECT balance FROM account")
        lock = local.lock(name)
        assert lock.join(bank.db) is lock and lock.owned()
        bank.deposit()
        with pytest.raises(holdfast.Deadlock), lock.join(bank.db):
            pytest.fail("entered")
        local.lock(name).join(bank.db)
        local.all(name, name + "b").join(bank.db)
        assert not is_free(local, name) and not is_free(local, name + "b") and bank.balance == 0
    assert is_free(local, name) and is_free(local, name + "b") and bank.balance == 1
    with pytest.raises(KeyError), bank.begun():
        lock.join(bank.db)
        bank.deposit()
        raise KeyError
    assert is_free(local, name) and bank.balance == 1


@only("psycopg-session", "psycopg-core", "psycopg-django")
def test_the_release_follows_the_commit_even_if_that_fails(bank, local, name):
    bank.outside("CREATE TABLE IF NOT EXISTS late(n int UNIQUE DEFERRABLE INITIALLY DEFERRED)")
    with bank.rival() as rival, ThreadPoolExecutor() as pool:
        rival.run(f"INSERT INTO late VALUES({(number := uuid.uuid4().int % 10**9)})")

        def during_the_commit():
            while not bank.outside("SELECT count(*) FROM pg_locks WHERE NOT granted"):
                pass
            held = not is_free(local, name)
            rival.db.commit()
            return held

        was_held = pool.submit(during_the_commit)
        with pytest.raises(Exception, match="duplicate key"), bank.begun():
            local.lock(name).join(bank.db)
            bank.run(f"INSERT INTO late VALUES({number})")
    assert was_held.result() and is_free(local, name)


@only("psycopg-session", "psycopg-core", "psycopg-django")
def test_a_close_releases(bank, local, name):
    with suppress(Exception), bank.begun():
        local.lock(name).join(bank.db)
        bank.db.close()
        was_free = is_free(local, name)
    assert was_free


@only("psycopg-session")
@pytest.mark.filterwarnings("ignore")
def test_a_dropped_session_releases(bank, local, name):
    local.lock(name).join(sqlalchemy.orm.Session(bank.engine))
    gc.collect()
    assert is_free(local, name)


@only("psycopg-core")
def test_a_session_inside_the_transaction_of_its_connection(bank, local, name):
    with bank.begun():
        for _ in range(2):
            with sqlalchemy.orm.Session(bank.db, join_transaction_mode="create_savepoint") as session:
                local.lock(name).join(session)
                session.commit()
            assert not is_free(local, name)
    assert is_free(local, name)


@only("django")
def test_savepoints_and_callbacks_of_django(bank, local, name):
    with pytest.raises(holdfast.TransactionError, match="atomic"):
        local.lock(name).join(bank.db)
    with pytest.raises(ZeroDivisionError), bank.begun():
        transaction.on_commit(lambda: 1 / 0, bank.db.alias)
        with suppress(KeyError), bank.begun():
            local.lock(name).join(bank.db)
            raise KeyError
        with pytest.raises(transaction.TransactionManagementError):
            bank.db.commit()
        assert not is_free(local, name)
        local.lock(name).join(bank.db)
    assert is_free(local, name)


@only("sqlite3-session", "psycopg-django")
@pytest.mark.parametrize("reentrant", [False, True])
def test_a_holder_keeps_the_lock_until_the_later_end(bank, local, name, reentrant):
    lock = local.lock(name, reentrant=reentrant)
    with bank.begun():
        with lock:
            lock.join(bank.db)
        assert local.holder(name)
    assert not local.holder(name)
    with lock:
        with bank.begun():
            lock.join(bank.db)
        assert lock.owned()
    assert not local.holder(name)


@frameworks
def test_a_caught_refusal_keeps_the_earlier_writes(bank, local, name):
    with superseded(local, name) as (stale, successor):
        successor.transaction(bank.db)(bank.deposit)()
        with bank.begun():
            bank.deposit()
            with pytest.raises(holdfast.Stale):
                stale.join(bank.db)
            with pytest.raises(holdfast.Busy, match="row or a lock that this transaction has"):
                local.lock(name).join(bank.db, timeout=0)
            with pytest.raises(holdfast.Unsupported):
                local.reader(name + "r").join(bank.db)
            bank.deposit()
    assert bank.balance == 3 and not local.holder(name + "r")


@only("psycopg-session", "psycopg-django", "mysqldb-core", "mysqldb-django")
def test_a_frozen_holder_gives_busy(bank, local, name):
    with bank.rival() as frozen, local.lock(name).transaction(frozen.db), bank.begun():
        local.break_lock(name)
        bank.deposit()
        with pytest.raises(holdfast.Busy, match="another transaction"):
            local.lock(name).join(bank.db, timeout=0)
        assert is_free(local, name)
    assert bank.balance == 1


@only("psycopg-core", "psycopg2-core", "pymysql-session", "mysqldb-core")
@pytest.mark.parametrize("level", ["READ COMMITTED", "REPEATABLE READ"])
def test_a_commit_between_the_login_and_the_join(bank, local, name, level):
    scope = "SESSION CHARACTERISTICS AS" if bank.dialect == "postgresql" else "SESSION"
    with closing(Bank(f"{bank.driver}-core", bank.url)) as own, bank.rival() as rival:
        with own.begun():
            own.run(f"SET {scope} TRANSACTION ISOLATION LEVEL {level}")
        with own.begun():
            assert own.value("SELECT balance FROM account") == 0
            local.lock(name).transaction(rival.db)(rival.deposit)()
            if level == "READ COMMITTED" or bank.dialect == "mysql":  # which gets a new snapshot
                local.lock(name).join(own.db)
                assert own.value("SELECT balance FROM account") == 1
            else:
                with pytest.raises(Exception, match=r"snapshot|before its guard|Record has changed"):
                    local.lock(name).join(own.db)
                assert is_free(local, name)


@only("sqlite3-plain", "psycopg-plain")
def test_a_bare_driver_is_refused(bank, local, name):
    with pytest.raises(TypeError, match="transaction"):
        local.lock(name).join(bank.db)
    with pytest.raises(TypeError, match="ORM"), local.lock(name).transaction(bank.db, refresh=[object()]):
        pytest.fail("entered")


@only("psycopg2-session")
def test_behind_pgbouncer(bank, local, name):
    with pgbouncer(bank.url) as url, closing(Bank("psycopg2-session", url)) as pooled:
        test_a_caught_refusal_keeps_the_earlier_writes(pooled, local, name)


@only("psycopg-session")
def test_a_crowd_after_a_login_query(bank, local, name):
    def deposit(_):
        with sqlalchemy.orm.Session(bank.engine) as session, session.begin():
            account = session.get(Row, 1)
            local.lock(name).join(session, timeout=3 * PATIENCE)
            account.balance += 1

    with ThreadPoolExecutor(10) as pool:
        list(pool.map(deposit, range(40)))
    assert bank.balance == 40


@only("psycopg-session")
@pytest.mark.parametrize("expires", [True, False])
def test_the_connection_of_a_session_stands_for_it(bank, local, name, expires, caplog):
    bank.outside("INSERT INTO account VALUES(2, 7)")
    with sqlalchemy.orm.Session(binds={Row: bank.engine}, expire_on_commit=expires) as session, session.begin():
        account, unused = session.get(Row, 1), session.get(Row, 2)
        bank.outside("UPDATE account SET balance = 10 WHERE id = 1")
        connection = session.connection(bind_arguments={"mapper": Row})
        for _ in range(2):
            local.lock(name).join(connection)
            account.balance += 1
        local.lock(name + "b").join(connection)
        assert account.balance == 12 and not caplog.text
    assert bank.outside("SELECT balance FROM account WHERE id = 1") == 12 and (expires or unused.balance == 7)


@only("sqlite3-session")
@pytest.mark.parametrize("expires", [True, False])
def test_the_join_of_a_connection_renews_a_collection_and_keeps_its_changes(bank, local, name, expires):
    base = sqlalchemy.orm.declarative_base()

    class Card(base):
        __tablename__ = "card"
        id = sqlalchemy.Column(sqlalchemy.Integer, primary_key=True)
        owner = sqlalchemy.Column(sqlalchemy.ForeignKey("account.id"))
        note = sqlalchemy.Column(sqlalchemy.Text)

    class Owner(base):
        __table__ = Row.__table__.to_metadata(base.metadata)
        cards = sqlalchemy.orm.relationship(Card, lazy="joined", cascade="all", order_by=Card.id)

    bank.outside("CREATE TABLE card AS SELECT 1 AS id, 1 AS owner, 'old' AS note")
    with sqlalchemy.orm.Session(bank.engine, autoflush=False, expire_on_commit=expires) as session:
        owner = session.get(Owner, 1)
        owner.cards[0].note = "edited"
        bank.outside("INSERT INTO card VALUES(2, 1, 'new')", "UPDATE account SET balance = 10")
        local.lock(name).join(session.connection())
        assert owner.balance == 10 and [card.note for card in owner.cards] == ["edited", "new"]


@through("asyncpg-session")
@in_loop
async def test_the_connection_of_an_async_session_stands_for_it(bank, way, local, name):
    async with opened(bank, way) as session, session.begin():
        session.sync_session.expire_on_commit = True
        account = await session.get(Row, 1)
        bank.outside("UPDATE account SET balance = 10")
        await local.lock(name).join_async(await session.connection())
        account.balance += 1
    assert bank.balance == 11


@only("sqlite3-django")
def test_a_repeated_join_discards_no_change(bank, local, name):
    account = load(bank)
    account.balance = 99
    with bank.begun():
        for _ in range(2):
            local.lock(name).join(bank.db, refresh=[account])
            add_one(bank, account)
        account.balance += 1
        with pytest.raises(holdfast.TransactionError, match="balance has an unsaved change"):
            local.lock(name).join(bank.db, refresh=[account])
    assert account.balance == 3


@orms
def test_refresh_in_every_form(bank, local, name):
    account = load(bank)
    again = local.lock(name).transaction(bank.db, refresh=iter([account]))
    forms = [
        again,
        again,
        local.once(name + "a").transaction(bank.db, refresh=[account]),
        holdfast.once_in(bank.db, name + "b", refresh=[account]),
        local.lock(lambda: name).transaction(bank.db, refresh=lambda account: [account]),
    ]
    for form in forms:
        bank.outside("UPDATE account SET balance = balance + 10")
        form(add_one)(bank, account)
    bank.outside("UPDATE account SET balance = balance + 10")
    with bank.begun():
        local.lock(name).join(bank.db, refresh=[account])
        add_one(bank, account)
    assert bank.balance == 66


@orms
def test_the_check_at_save(bank, local, name):
    guarded_add = local.lock(name).transaction(bank.db)(add_one)
    first, second, third, fourth = (load(bank) for _ in range(4))
    guarded_add(bank, first)
    bank.db.close()
    with pytest.raises(holdfast.OutdatedObject, match=r"balance .*has changed"):
        guarded_add(bank, second)
    bank.db.close()
    with pytest.raises(holdfast.OutdatedObject), holdfast.once_in(bank.db, name):
        add_one(bank, fourth)
    bank.db.close()
    with pytest.raises(holdfast.OutdatedObject), bank.begun():
        local.lock(name).join(bank.db)
        add_one(bank, third)
    bank.db.close()
    guarded_add(bank, first)
    bank.db.close()
    local.lock(name).transaction(bank.db, refresh=[second])(add_one)(bank, second)
    assert bank.balance == 3


@only("psycopg-session")
@pytest.mark.parametrize("end", ["commit", "rollback", "close"])
def test_the_last_connection_of_a_session_releases(bank, local, name, end):
    """The session's order is that of a set, so some of many connections follow the guarded one."""
    engines, was_held = [sqlalchemy.create_engine("sqlite://", poolclass=sqlalchemy.NullPool) for _ in range(30)], []
    local.lock(name).join(bank.db)
    for engine in engines:
        for event in "commit", "rollback":
            sqlalchemy.event.listen(engine, event, lambda _: was_held.append(bool(local.holder(name))))
        bank.db.connection(bind_arguments={"bind": engine})
    getattr(bank.db, end)()
    assert was_held == [True] * 30 and is_free(local, name)


@pytest.fixture
def elsewhere(bank):
    """Another writable database, whose account has another balance."""
    url = f"{bank.url}_{uuid.uuid4().hex}"
    if bank.dialect != "sqlite":
        bank.outside(f"CREATE DATABASE {url.rpartition('/')[2]}")
    with closing(Bank(f"{bank.driver}-django", url)) as other:
        other.outside("CREATE TABLE account AS SELECT 1 AS id, 5000 AS balance")
        yield other


def verdicts(bank, other, lock, caplog):
    """Deposit through an object of the other database, without `within` and with it."""
    model, found = type(load(other)), []
    for within in None, PATIENCE:
        before, each = bank.balance, model.objects.using(other.db.alias).get()
        caplog.clear()
        try:
            lock.transaction(bank.db, refresh=[each], within=within)(add_one)(bank, each)
            found.append("warned" if other.db.alias in caplog.text else "passed")
        except holdfast.TransactionError as error:
            found.append(other.db.alias in str(error) and "refused")
        assert bank.balance == before + (found[-1] != "refused") and not lock.locked()
    return found


@only("django")
def test_refresh_refuses_an_unrelated_database(bank, elsewhere, local, name, caplog):
    holdfast.install_guards(elsewhere.db)
    assert verdicts(bank, elsewhere, local.lock(name), caplog) == ["refused"] * 2
    elsewhere.db.settings_dict["TEST"] = {"MIRROR": bank.db.alias}
    with closing(Bank(f"{bank.driver}-django", bank.url)) as same_address:
        for other in elsewhere, same_address:
            assert verdicts(bank, other, local.lock(name), caplog) == ["passed"] * 2


@only("sqlite3-django")
@pytest.mark.parametrize("kind", ["bare table", "equal rows", "old dump"])
def test_refresh_refuses_what_shows_no_sign_of_being_a_copy(bank, elsewhere, local, name, caplog, kind):
    if kind != "bare table":
        for each in bank, elsewhere:
            MigrationRecorder(each.db).record_applied("bank", "0001")
        assert verdicts(bank, elsewhere, local.lock(name), caplog) == ["refused"] * 2
    if kind == "old dump":
        bank.db.connection.backup(elsewhere.db.connection)
    elsewhere.outside(f"UPDATE account SET balance = {0 if kind == 'equal rows' else 7}")
    assert verdicts(bank, elsewhere, local.lock(name), caplog) == ["refused"] * 2


@only("django")
def test_refresh_behind_a_router_that_sends_all_writes_here(bank, elsewhere, local, name, caplog, monkeypatch):
    monkeypatch.setattr(router, "routers", [SimpleNamespace(db_for_write=lambda *_, **__: bank.db.alias)])
    assert verdicts(bank, elsewhere, local.lock(name), caplog) == ["refused"] * 2
    elsewhere.outside(f"UPDATE account SET balance = {bank.balance}")
    assert verdicts(bank, elsewhere, local.lock(name), caplog) == ["refused"] * 2
    elsewhere.db.settings_dict["TEST"] = {"MIRROR": bank.db.alias}
    assert verdicts(bank, elsewhere, local.lock(name), caplog) == ["passed"] * 2


@only("sqlite3-django")
def test_refresh_refuses_a_database_that_cannot_be_asked(bank, elsewhere, local, name, monkeypatch):
    monkeypatch.setattr(router, "routers", [SimpleNamespace(db_for_write=lambda *_, **__: bank.db.alias)])
    account = load(elsewhere)
    elsewhere.db.close()
    elsewhere.db.settings_dict["NAME"] = "missing/bank.db"
    with pytest.raises(holdfast.TransactionError, match="MIRROR"):
        local.lock(name).transaction(bank.db, refresh=[account])(add_one)(bank, account)


@only("psycopg-django")
def test_a_read_only_server_counts_as_a_replica(bank, local, name):
    with closing(Bank("psycopg-django", bank.url)) as replica:
        replica.db.settings_dict["OPTIONS"] = {"options": "-c default_transaction_read_only=on -c search_path=copy"}
        bank.outside("CREATE SCHEMA copy", "CREATE TABLE copy.account AS TABLE account")
        account = load(replica)
        local.lock(name).transaction(bank.db, refresh=[account], within=PATIENCE)(add_one)(bank, account)
    assert bank.balance == 1


@only("psycopg-django", "mysqldb-django")
def test_a_writable_server_that_replicates_counts_as_a_replica(bank, local, name):
    with server(bank.dialect) as url, closing(Bank(f"{bank.driver}-django", url.partition("?")[0])) as replica:
        replica.outside("CREATE TABLE account AS SELECT 1 AS id, 5000 AS balance")
        account = load(replica)
        deposit = local.lock(name).transaction(bank.db, refresh=[account], within=PATIENCE)(add_one)
        with pytest.raises(holdfast.TransactionError, match=replica.db.alias):
            deposit(bank, account)
        if bank.dialect == "postgresql":
            replica.outside(f"CREATE SUBSCRIPTION copy CONNECTION '{bank.url}' PUBLICATION bank WITH (connect = false)")
        elif replica.db.mysql_is_mariadb:
            replica.outside("SET GLOBAL gtid_slave_pos = '7-7-7'")
        else:
            replica.outside("CHANGE REPLICATION SOURCE TO SOURCE_HOST = '127.0.0.1'")  # it is never started
        deposit(bank, account)
    assert bank.balance == 1


@only("psycopg-session")
def test_the_connection_comes_before_the_lock(bank, local, name):
    engine = sqlalchemy.create_engine("postgresql+psycopg://", creator=lambda: connect("psycopg", bank.url))
    with sqlalchemy.orm.Session(engine) as session, ThreadPoolExecutor() as pool, local.lock(name):
        with pytest.raises(holdfast.Busy):
            local.lock(name).join(session, within=0)
        assert not session.in_transaction() and engine.pool.checkedout() == 0
        pool.submit(local.lock(name).join, session, within=PATIENCE)
        until(lambda: waiting(local))
        assert engine.pool.checkedout() == 1
    engine.dispose()


@only("psycopg-session", "pymysql-session")
def test_an_outdated_snapshot_has_its_own_class(bank, local, name):
    with bank.rival() as rival, pytest.raises(holdfast.SerializationFailure), bank.begun():
        bank.db.connection(execution_options={"isolation_level": "REPEATABLE READ"})
        bank.run("SELECT balance FROM account")
        local.lock(name).transaction(rival.db)(rival.deposit)()
        local.lock(name).join(bank.db, within=PATIENCE)
    assert is_free(local, name)


@only("pymysql-session", "mysqldb-django")
@pytest.mark.parametrize("form", ["join", "once_in"])
@pytest.mark.parametrize("limit", ["within", "timeout"])
def test_a_deadlock_in_the_server(bank, local, name, form, limit):
    with bank.rival() as rival, ThreadPoolExecutor() as pool:
        rival.db.autocommit(True)
        rival.run("BEGIN")
        rival.run("INSERT INTO account VALUES" + ",".join(f"({n}, 0)" for n in range(2, 99)))  # the lighter one loses
        with local.lock(name) as lock, holdfast.once_in(rival.db, name):
            rival.run(f"CALL holdfast_guard('{lock.stamp}')")
        with pytest.raises(holdfast.SerializationFailure, match="conflict"), bank.begun():
            bank.run("UPDATE account SET balance = 1 WHERE id = 1")
            pool.submit(lambda: (rival.deposit(), rival.db.rollback()))
            try:
                if form == "join":
                    local.lock(name).join(bank.db, **{limit: PATIENCE})
                holdfast.once_in(bank.db, name, **{limit: PATIENCE})(bank.deposit)()
            finally:
                is_doomed = bank.layer != "django" or bank.db.needs_rollback
    assert is_doomed and bank.balance == 0 and is_free(local, name)


@only("psycopg-session", "sqlite3-session")
def test_a_wait_for_the_callers_own_join(bank, local, name):
    lock = local.lock(name, timeout=PATIENCE)
    with bank.begun(), sqlalchemy.orm.Session(bank.engine) as second:
        lock.join(bank.db)
        local.all(name + "a", name + "b").join(bank.db)
        for wait in (
            lock(bank.deposit),
            local.lock(name + "b", timeout=PATIENCE)(bank.deposit),
            lock.transaction(second)(bank.deposit),
            lambda: local.lock(name).join(second),
            lambda: lock.join(second),
        ):
            with pytest.raises(holdfast.Deadlock) as caught:
                wait()
            assert isinstance(caught.value, holdfast.Busy)
        assert not lock.acquire()
    with lock, bank.begun(), pytest.raises(holdfast.Deadlock, match="lock object"):
        local.lock(name).join(bank.db)
    assert is_free(local, name)


@only("psycopg-session")
def test_a_later_job_of_the_same_thread_may_wait_for_a_join(bank, local, name):
    with ThreadPoolExecutor(1) as pool:
        pool.submit(lambda: local.lock(name).join(bank.db)).result()
        later = pool.submit(local.lock(name, timeout=PATIENCE)(lambda: "entered"))
        until(lambda: waiting(local))
        bank.db.commit()
    assert later.result() == "entered"


@only("psycopg-session", "sqlite3-django")
def test_within_bounds_both_waits(bank, local, name):
    def join():
        with bank.begun():
            local.lock(name).join(bank.db, within=0.05, timeout=PATIENCE)

    forms = [
        join,
        local.lock(name).transaction(bank.db, within=0.05)(bank.deposit),
        local.lock(lambda: name).transaction(bank.db, within=0.05)(bank.deposit),
        local.once(name + "job").transaction(bank.db, within=0.05)(bank.deposit),
        holdfast.once_in(bank.db, name + "job", within=0.05, timeout=PATIENCE)(bank.deposit),
    ]
    began = time.monotonic()
    with bank.rival() as frozen, local.once(name + "job").transaction(frozen.db, local.lock(name)):
        for _ in "the lock", "the guard":
            for form in forms:
                with pytest.raises(holdfast.Busy):
                    form()
            local.break_lock(name), local.break_lock(name + "job")
    assert time.monotonic() - began < PATIENCE and is_free(local, name)


@only("psycopg-core")
def test_the_guard_gets_only_the_rest_of_within(bank, local, name):
    sent = []
    sqlalchemy.event.listen(bank.db, "before_cursor_execute", lambda *call: sent.append(call[3]))
    with ThreadPoolExecutor() as pool, local.lock(name):
        waiter = pool.submit(local.lock(name).transaction(bank.db, within=100)(bank.deposit))
        until(lambda: waiting(local))
        time.sleep(0.2)
    waiter.result()
    (opening,) = [parameters for parameters in sent if len(parameters) == 6]
    assert 0 < opening[-1] < 99_900


@only("core")
def test_every_form_in_the_outer_transaction_of_a_test(bank, local, name, caplog):
    def deposit():
        session.get(Row, 1).balance += 1

    with closing(bank.db.begin()):
        bank.deposit()
        with sqlalchemy.orm.Session(bank.db, join_transaction_mode="create_savepoint") as session:
            with superseded(local, name) as (stale, successor):
                successor.transaction(session)(deposit)()
                with pytest.raises(holdfast.Stale):
                    stale.transaction(session)(deposit)()
            for _ in range(2):
                local.lock(name).transaction(session)(deposit)()
                local.all(name, name + "b").transaction(session)(deposit)()
                local.once(name + "job").transaction(session, local.lock(name))(deposit)()
                with session.begin():
                    local.lock(name).join(session, within=PATIENCE)
                holdfast.once_in(session, name, commit=True)(deposit)()
        assert bank.value("SELECT balance FROM account") == 8
    assert bank.balance == 0 and is_free(local, name) and "without a commit" not in caplog.text


@only("pymysql-session", "mysqldb-session")
def test_a_server_whose_default_is_no_autocommit(bank, local, name):
    """Only MySQL then reports a wrong status; $HF_MYSQLD selects it."""
    bank.outside("SET GLOBAL autocommit = 0")
    try:
        local.lock(name).transaction(bank.db)(bank.deposit)()
        with bank.begun():
            local.lock(name).join(bank.db)
            holdfast.once_in(bank.db, name)(bank.deposit)()
    finally:
        bank.outside("SET GLOBAL autocommit = 1")
    assert bank.balance == 2


@only("psycopg-core")
def test_a_session_leaves_the_transaction_of_its_connection_alone(bank, local, name):
    with bank.begun():
        bank.deposit()
        with local.lock(name), pytest.raises(holdfast.Busy):
            local.lock(name).join(sqlalchemy.orm.Session(bank.db, join_transaction_mode="control_fully"), timeout=0)
        with sqlalchemy.orm.Session(bank.db, join_transaction_mode="create_savepoint") as session:
            session.begin()
            holdfast.once_in(session, name)(bank.deposit)()
            session.rollback()
    assert bank.balance == 1


@only("psycopg-session")
def test_a_refusal_of_one_of_several_names_keeps_the_transaction(bank, local, name):
    with bank.rival() as frozen, local.lock(name).transaction(frozen.db), bank.begun():
        local.break_lock(name)
        with pytest.raises(holdfast.Busy, match="another transaction"):
            local.all(name, name + "b").join(bank.db, within=0)
        bank.deposit()
    assert bank.balance == 1


@only("pymysql-session", "mysqldb-core")
def test_a_join_inside_the_block_of_a_job(bank, local, name):
    for key in "ab":
        with bank.begun():
            with holdfast.once_in(bank.db, name + key):
                local.lock(name).join(bank.db)
                bank.deposit()
            assert local.holder(name)
        assert is_free(local, name)
    assert bank.balance == 2


@frameworks
def test_a_join_of_names_that_the_block_guards(bank, local, name):
    def both():
        return local.all(name, name + "b")

    for form in both().transaction(bank.db), holdfast.once_in(bank.db, name, lock=both()):
        with form:
            assert both().join(bank.db, within=0).owned()
            local.lock(name).join(bank.db.connection() if bank.layer == "session" else bank.db, within=0)
            local.all(name, name + "c").join(bank.db, within=0)
            assert local.holder(name + "c")
            bank.deposit()
        assert not any(local.holder(name + each) for each in ("", "b", "c"))
    assert bank.balance == 2


@only("psycopg-session")
def test_such_a_join_keeps_the_blocks_changes(bank, local, name):
    with local.lock(name).transaction(bank.db) as lock, sqlalchemy.orm.Session(bank.engine) as second:
        for each in lock, local.lock(name):
            bank.db.get(Row, 1).balance += 1
            assert each.join(bank.db).stamp == lock.stamp
        with pytest.raises(holdfast.Busy):
            local.lock(name).join(second, within=0)
    assert bank.balance == 2


@through("asyncpg-session", "aiomysql-core")
@in_loop
async def test_such_a_join_under_asyncio(bank, way, local, name):
    async with opened(bank, way) as db, local.lock(name).transaction(db):
        await local.lock(name).join_async(db, within=0)
        await run(db, DEPOSIT)
    assert bank.balance == 1 and not local.holder(name)
