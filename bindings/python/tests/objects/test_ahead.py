# SPDX-License-Identifier: MIT
"""At MySQL's default level, the reload of earlier objects leaves no snapshot."""

from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager

import pytest
from django.db import models
from django.db.transaction import atomic
from shop_models import Line, Wallet, address, shop_in
from sqlalchemy import create_engine, event, select, text
from sqlalchemy.orm import Session, joinedload

import holdfast
from async_databases import opened, through
from databases import Bank, only, protect, scratch, waiters
from holdfast._guards.django import hooks, row_locks
from support import PATIENCE, in_loop, until

pytestmark = pytest.mark.usefixtures("holdfast_store")
DEPOSIT = "UPDATE account SET balance = balance + 1"
BALANCE = "SELECT balance FROM account"
DEBIT = "UPDATE shop_wallet SET balance = balance - 30 WHERE id = 1"


def inside(call):
    @contextmanager
    def block(db, name, **options):
        with db.begin() if isinstance(db, Session) else atomic(db.alias):
            call(db, name, **options)
            yield

    return block


BLOCKS = {
    "lock_in": inside(holdfast.lock_in),
    "lock_in of two": inside(lambda db, name, **options: holdfast.lock_in(db, name, name + "+", **options)),
    "join": inside(lambda db, name, **options: holdfast.lock(name).join(db, **options)),
    "join of two": inside(lambda db, name, **options: holdfast.all(name, name + "+").join(db, **options)),
    "transaction": lambda db, name, **options: holdfast.lock(name).transaction(db, **options),
    "once_in": lambda db, name, **options: holdfast.once_in(db, name, lock=holdfast.lock(name), **options),
}
each_block = pytest.mark.parametrize("block", BLOCKS)


@pytest.fixture
def db(bank):
    with shop_in(bank):
        engine = create_engine(address(bank, "pymysql"), connect_args={"ssl_disabled": True})
        with Session(engine, expire_on_commit=False) as session:
            yield session
        engine.dispose()


def hold(bank, name, sql=DEBIT):
    with bank.rival() as rival, rival.begun(), holdfast.lock_in(rival.db, name):
        rival.run(sql)


def share(bank, name):
    with bank.rival() as rival, rival.begun(), holdfast.lock_in(rival.db, shared=[name]):
        rival.run(DEBIT)


def before_each_lock(db, steps):
    """Take one of the steps between a reload and its lock."""

    @event.listens_for(db.bind, "before_cursor_execute")
    def note(_connection, _cursor, sql, *_):
        if sql.startswith("ROLLBACK TO SAVEPOINT holdfast_ahead") and "shop_wallet" in last[0] and steps:
            steps.pop()()
        last[0] = sql

    last = [""]


@only("pymysql-plain")
@each_block
@pytest.mark.parametrize("rivals", [0, 1, 2])
def test_the_objects_are_current_and_only_a_second_rival_leaves_a_snapshot(bank, db, name, block, rivals):
    wallet = db.get(Wallet, 1)
    db.commit()
    hold(bank, name)
    before_each_lock(db, [lambda: hold(bank, name)] * rivals)
    with BLOCKS[block](db, name):
        assert wallet.balance == 70 - 30 * rivals
        bank.outside(DEPOSIT)
        assert db.scalar(text(BALANCE)) == (rivals < 2)
        wallet.balance -= 5
    assert bank.outside("SELECT balance FROM shop_wallet WHERE id = 1") == 65 - 30 * rivals
    assert db.scalar(text("SELECT @holdfast_passed")) is None


@only("pymysql-plain")
@each_block
def test_the_objects_show_a_reader_that_has_followed_the_reload(bank, db, name, block):
    share(bank, name)  # only a name's first reader changes its row
    wallet = db.get(Wallet, 1)
    db.commit()
    before_each_lock(db, [lambda: share(bank, name)])
    with BLOCKS[block](db, name):
        assert wallet.balance == 40


@only("pymysql-plain")
def test_a_readers_objects_show_a_writer_that_has_followed_the_reload(bank, db, name):
    share(bank, name)
    wallet = db.get(Wallet, 1)
    db.commit()
    before_each_lock(db, [lambda: hold(bank, name)])
    holdfast.lock_in(db, shared=[name])
    assert wallet.balance == 40


@only("pymysql-plain")
def test_a_waiter_gets_the_holders_values_and_no_snapshot(bank, db, name):
    wallet = db.get(Wallet, 1)
    with ThreadPoolExecutor() as pool, bank.rival() as rival:
        with rival.begun(), holdfast.lock_in(rival.db, name):
            rival.run(DEBIT)
            waiter = pool.submit(holdfast.lock_in, db, name, within=PATIENCE)
            until(lambda: waiters(bank))
        waiter.result()
    bank.outside(DEPOSIT)
    assert (wallet.balance, db.scalar(text(BALANCE))) == (70, 1)


@only("pymysql-plain")
def test_unsaved_changes_are_flushed_under_the_lock_and_earlier_writes_stay(bank, db, name):
    wallet = db.get(Wallet, 1)
    wallet.lines.append(Line(id=1, cents=5, paid=False))
    hold(bank, name, "INSERT INTO shop_line VALUES(2, 1, 7, false)")
    holdfast.lock_in(db, name)
    holdfast.lock_in(db, name + "+")
    db.commit()
    assert [line.id for line in wallet.lines] == [1, 2, 10, 11]
    assert bank.outside("SELECT count(*) FROM shop_line WHERE wallet_id = 1") == 4


@only("pymysql-plain")
def test_an_account_needs_only_the_rights_of_the_guide(bank, name):
    with scratch(bank) as own, shop_in(own):
        protect(own)
        database = own.url.rpartition("/")[2]
        user = database[:30]
        rights = {"*": "EXECUTE", "holdfast_guards": "SELECT", "shop_wallet": "SELECT", "account": "SELECT, UPDATE"}
        own.outside(
            f"CREATE USER {user}", *(f"GRANT {what} ON {database}.{on} TO {user}" for on, what in rights.items())
        )
        with closing(Bank("pymysql-session", f"mysql://{user}@{own.url.partition('@')[2]}")) as app:
            wallet = app.db.get(Wallet, 1)
            before_each_lock(app.db, [lambda: hold(own, "account:1")])
            holdfast.lock_in(app.db, "account:1")
            app.deposit()
            app.db.commit()
        assert (wallet.balance, own.balance) == (70, 1)


@through("aiomysql-session", "asyncmy-session")
@pytest.mark.parametrize("call", ["lock_in", "join", "transaction"])
@in_loop
async def test_an_async_session_gets_no_snapshot(bank, way, name, call):
    with shop_in(bank):
        async with opened(bank, way) as db:
            wallet = await db.get(Wallet, 1)
            before_each_lock(
                db.sync_session, [lambda: bank.outside(DEBIT, "BEGIN", f"CALL holdfast_lock('{name}', 0)", "COMMIT")]
            )
            await db.commit()
            async with holdfast.lock(name).transaction(db) if call == "transaction" else db.begin():
                if call != "transaction":
                    await (holdfast.lock(name).join_async(db) if call == "join" else holdfast.lock_in_async(db, name))
                bank.outside(DEPOSIT)
                assert (wallet.balance, await db.scalar(text(BALANCE))) == (70, 1)


@pytest.fixture
def accounts(bank, name):
    """Django's rows of the bank, at REPEATABLE READ."""

    class Account(models.Model):
        balance = models.IntegerField()

        class Meta:
            app_label, db_table = name.partition(":")[2], "account"

    hooks.listen()
    bank.db.close()
    bank.db.settings_dict["OPTIONS"] = {"isolation_level": "repeatable read"}
    return Account.objects.using(bank.db.alias)


@only("mysqldb-django")
@each_block
@pytest.mark.parametrize("rivals", [0, 1])
def test_a_refresh_of_django_leaves_no_snapshot(bank, name, accounts, block, rivals):
    def after_reload(execute, sql, *arguments):
        result = execute(sql, *arguments)
        if "`account`" in sql and steps:
            steps.pop()()
        return result

    account, steps = accounts.get(), [lambda: hold(bank, name, DEPOSIT)] * rivals
    hold(bank, name, DEPOSIT)
    with bank.db.execute_wrapper(after_reload), BLOCKS[block](bank.db, name, refresh=[account]):
        bank.outside(DEPOSIT)
        assert (account.balance, bank.value(BALANCE)) == (1 + rivals, 2 + rivals)


@contextmanager
def old_snapshot(bank, accounts, *statements):
    """A transaction of Django whose snapshot has missed these statements."""
    bank.db.cursor().execute("/*M!101108 SET innodb_snapshot_isolation = OFF */")
    with atomic(bank.db.alias):
        accounts.count()
        bank.outside(*statements)
        yield


each_join = pytest.mark.parametrize(
    "lock",
    [holdfast.lock_in, lambda db, name, **options: holdfast.lock(name).join(db, **options)],
    ids=["lock_in", "join"],
)


@only("mysqldb-django")
@each_join
@pytest.mark.parametrize("rival", ["UPDATE account SET balance = 1000", "INSERT INTO account VALUES(2, 1000)"])
@pytest.mark.parametrize("own_deposits", [0, 1])
def test_a_refresh_of_django_keeps_the_values_of_a_locking_read(bank, name, accounts, lock, rival, own_deposits):
    with old_snapshot(bank, accounts, rival):
        account = accounts.select_for_update().get(balance=1000)
        for _ in range(own_deposits):
            accounts.filter(pk=account.pk).update(balance=models.F("balance") + 1)
        lock(bank.db, name, refresh=[account])
        account.balance += 1
        account.save()
    assert bank.outside(f"{BALANCE} WHERE id = {account.pk}") == 1001 + own_deposits


@only("mysqldb-django")
@each_join
@pytest.mark.parametrize("is_earlier", [False, True])
def test_a_refresh_of_django_locks_no_further_row(bank, name, accounts, lock, is_earlier):
    account = accounts.get()
    bank.outside(DEPOSIT)
    with old_snapshot(bank, accounts, DEPOSIT):
        account = account if is_earlier else accounts.get()
        lock(bank.db, name, refresh=[account])
        assert (account.balance, bank.outside(f"{BALANCE} FOR UPDATE NOWAIT")) == (1, 2)


@only("mysqldb-django")
def test_a_second_refresh_of_django_locks_no_row_either(bank, name, accounts):
    account = accounts.get()
    with atomic(bank.db.alias):
        holdfast.lock_in(bank.db, name, refresh=[account])
        bank.outside(DEPOSIT)
        holdfast.lock_in(bank.db, name + "b", refresh=[account])
        assert (account.balance, bank.outside(f"{BALANCE} FOR UPDATE NOWAIT")) == (1, 1)


@only("mysqldb-django")
def test_an_object_from_a_transaction_before_the_hooks_is_not_refreshed_by_a_guess(bank, name, accounts):
    with old_snapshot(bank, accounts, DEPOSIT):
        account = accounts.select_for_update().get()
        del account._state.holdfast_loaded, row_locks._starts[bank.db]
        with pytest.raises(holdfast.TransactionError, match=r"holdfast\.django.*lock first.*lock_only"):
            holdfast.lock_in(bank.db, name, refresh=[account])


LOCKING_READ = "SELECT * FROM shop_wallet WHERE id = :pk LOCK IN SHARE MODE"
FOR_UPDATE = {
    "a query": lambda db, pk: db.get(Wallet, pk, with_for_update=True, options=[joinedload(Wallet.lines)]),
    "a refresh": lambda db, pk: (wallet := db.get(Wallet, pk), db.refresh(wallet, with_for_update=True))[0],
    "a suffix": lambda db, pk: db.scalars(select(Wallet).filter_by(id=pk).suffix_with("FOR UPDATE")).one(),
    "plain SQL": lambda db, pk: db.query(Wallet).from_statement(text(LOCKING_READ)).params(pk=pk).one(),
}


@only("pymysql-plain")
@pytest.mark.parametrize("call", ["lock_in", "join"])
@pytest.mark.parametrize(("load", "pk"), [*((load, 1) for load in FOR_UPDATE), ("a query", 4), ("plain SQL", 4)])
def test_an_object_from_a_locking_read_does_not_get_the_older_values_of_the_snapshot(bank, db, name, call, load, pk):
    if bank.outside("SELECT version() LIKE '%MariaDB%'"):
        db.execute(text("SET innodb_snapshot_isolation = OFF"))
    db.get(Wallet, 2)
    bank.outside(DEBIT, "INSERT INTO shop_wallet VALUES(4, 70)", f"INSERT INTO shop_line VALUES(99, {pk}, 7, false)")
    wallet = FOR_UPDATE[load](db, pk)
    lines = list(wallet.lines)
    holdfast.lock_in(db, name) if call == "lock_in" else holdfast.lock(name).join(db)
    wallet.balance += 1
    db.commit()
    assert bank.outside(f"SELECT balance FROM shop_wallet WHERE id = {pk}") == 71 and wallet.lines == lines
