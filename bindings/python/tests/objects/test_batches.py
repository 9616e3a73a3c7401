# SPDX-License-Identifier: MIT
"""A batch that locks each of its objects reads each row a fixed number of times."""

import pickle
from concurrent.futures import ThreadPoolExecutor

import pytest
from shop_models import Wallet, shop_in
from sqlalchemy import event, select
from sqlalchemy.orm import Session

import holdfast
from async_databases import opened, through
from databases import only, waiters
from support import PATIENCE, in_loop, until

COUNT = 120
MORE = "INSERT INTO shop_wallet VALUES " + ", ".join(f"({pk}, 100)" for pk in range(4, COUNT + 1))
ALL = select(Wallet).order_by(Wallet.id)
DEBIT = "UPDATE shop_wallet SET balance = 70 WHERE id = 1"
on_postgresql = only("psycopg-plain")


@pytest.fixture
def db(bank):
    with shop_in(bank) as engine, Session(engine, expire_on_commit=False) as session:
        bank.outside(MORE)
        yield session


def count_rows(engine):
    @event.listens_for(engine, "after_cursor_execute")
    def note(_connection, cursor, sql, *_):
        rows.append(cursor.rowcount if "FROM shop_wallet" in sql else 0)

    rows = []
    return rows


def debit_each(db, name, lock_only=False):
    for wallet in db.scalars(ALL).all():
        holdfast.lock_in(db, f"{name}:{wallet.id}", refresh=[wallet] * lock_only, lock_only=lock_only)
        wallet.balance -= 1
        db.commit()


@on_postgresql
def test_names_without_a_holder_since_the_last_reload_need_no_other(bank, db, name):
    rows = count_rows(db.bind)
    for _ in "new names", "used names":
        debit_each(db, name)
    assert sum(rows) == 4 * COUNT and bank.outside("SELECT sum(balance) FROM shop_wallet") == 98 * COUNT


@only("psycopg-plain", "pymysql-plain")
def test_lock_only_reads_the_named_row(db, name):
    rows = count_rows(db.bind)
    debit_each(db, name, lock_only=True)
    assert sum(rows) == 2 * COUNT


@on_postgresql
@pytest.mark.parametrize("is_new", [True, False], ids=["new name", "used name"])
@pytest.mark.parametrize("holds", ["between the locks", "since before the reload", "during the wait"])
def test_any_holder_whose_commit_the_reload_has_missed_causes_another(bank, db, name, is_new, holds):
    def hold():
        holdfast.lock_in(rival.db, name)
        rival.run(DEBIT)

    if not is_new:
        bank.outside("BEGIN", f"SELECT holdfast_lock('{name}', 0)", "COMMIT")
    wallets = db.scalars(ALL).all()
    with ThreadPoolExecutor() as pool, bank.rival() as rival:
        if holds == "since before the reload":
            hold()
        holdfast.lock_in(db, name + ":first")
        db.commit()
        if holds != "since before the reload":
            hold()
        if holds != "during the wait":
            rival.db.commit()
        waiter = pool.submit(holdfast.lock_in, db, name, name + ":other", within=PATIENCE)
        until(lambda: waiter.done() or waiters(bank))
        rival.db.commit()
        waiter.result()
    assert wallets[0].balance == 70


@on_postgresql
@pytest.mark.parametrize("shares", ["the rival", "the caller"])
def test_a_shared_name_causes_another_reload(bank, db, name, shares):
    def lock(connection, is_shared):
        holdfast.lock_in(connection, *[name] * (not is_shared), shared=[name] * is_shared)

    with bank.rival() as rival:
        lock(rival.db, True)  # only a name's first reader changes its row
        rival.db.commit()
        wallets = db.scalars(ALL).all()
        holdfast.lock_in(db, name + ":first")
        db.commit()
        lock(rival.db, shares == "the rival")
        rival.run(DEBIT)
        rival.db.commit()
    lock(db, shares == "the caller")
    assert wallets[0].balance == 70


@on_postgresql
@pytest.mark.parametrize("how", ["added", "merged", "named"])
def test_an_object_that_the_last_reload_has_not_covered_is_reloaded(bank, db, name, how):
    wallets = db.scalars(ALL).all()
    wallet = wallets.pop(0)
    if how != "named":
        db.expunge(wallet)
        bank.outside(DEBIT)
    holdfast.lock_in(db, name)
    db.commit()
    if how == "added":
        db.add(wallet)
    elif how == "merged":
        wallet = db.merge(pickle.loads(pickle.dumps(wallet)), load=False)
    bank.outside(DEBIT)
    holdfast.lock_in(db, name + "+", refresh=[wallet] * (how == "named"))
    assert wallet.balance == 70


@on_postgresql
def test_the_transaction_goes_on_after_a_busy_name(bank, db, name):
    wallets = db.scalars(ALL).all()
    holdfast.lock_in(db, name + ":first")
    with bank.rival() as rival:
        holdfast.lock_in(rival.db, name)
        rival.run(DEBIT)
        with pytest.raises(holdfast.Busy):
            holdfast.lock_in(db, name, within=0)
        rival.db.commit()
    holdfast.lock_in(db, name)
    assert wallets[0].balance == 70


@through("asyncpg-session", "psycopg-session")
@in_loop
async def test_an_async_batch_reloads_once(bank, way, name):
    with shop_in(bank):
        bank.outside(MORE)
        async with opened(bank, way) as db:
            wallets = (await db.scalars(ALL)).all()
            rows = count_rows(db.bind.sync_engine)
            for wallet in wallets[:5]:
                await holdfast.lock_in_async(db, f"{name}:{wallet.id}")
    assert sum(map(bool, rows)) == 1
