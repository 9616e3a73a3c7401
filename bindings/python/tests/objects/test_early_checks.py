# SPDX-License-Identifier: MIT
"""A new version fails the work that has checked its object before the lock, and has not done so again."""

import pickle
from contextlib import nullcontext

import pytest
from shop_models import Order, Wallet, shop_in
from sqlalchemy import func, lambda_stmt, select, text, update
from sqlalchemy.orm import Session, aliased

import holdfast
from async_databases import opened, through
from databases import only
from support import in_loop

pytestmark = pytest.mark.usefixtures("holdfast_store")
each_server = only("psycopg-plain", "pymysql-plain")
REFUND = "UPDATE shop_order SET state = 'refunded', version = 2"
PAID = select(Order).filter_by(state="paid").order_by(Order.id)


@pytest.fixture
def db(bank):
    with shop_in(bank) as engine, Session(engine, expire_on_commit=False) as session:
        yield session


def refused(is_expected=True):
    pattern = r"Order.state \(key 1\) was read before the lock.* refresh=.* lock_only"
    return pytest.raises(holdfast.OutdatedObject, match=pattern) if is_expected else nullcontext()


def read(db):
    order = db.get(Order, 1)
    assert order.state == "paid"
    return order


def unpickled(db):
    order = pickle.loads(pickle.dumps(db.get(Order, 1)))
    db.expunge_all()
    db.add(order)
    return order


CHECKS = {
    "a read": read,
    "a condition": lambda db: db.scalars(PAID).one(),
    "a condition in plain SQL": lambda db: db.scalars(select(Order).where(text("state = 'paid'"))).one(),
    "a condition on an alias": lambda db: db.query(aliased(Order)).filter_by(state="paid").one(),
    "a condition in a lambda": lambda db: db.scalars(lambda_stmt(lambda: select(Order).filter_by(state="paid"))).one(),
    "a statement in plain SQL": lambda db: db.query(Order).from_statement(text("SELECT * FROM shop_order")).one(),
    "unknown": unpickled,
    "none": lambda db: db.get(Order, 1),
}


@each_server
@pytest.mark.parametrize("check", CHECKS)
def test_only_a_value_that_the_program_may_have_checked_fails_the_commit(bank, db, name, check):
    order = CHECKS[check](db)
    bank.outside(REFUND)
    for _ in range(2):
        holdfast.lock_in(db, f"{name}:{order.id}")
    db.get(Wallet, 1).balance += 30
    del order
    with refused(check != "none"):
        db.commit()
    assert bank.outside("SELECT balance FROM shop_wallet WHERE id = 1") == (130 if check == "none" else 100)
    db.rollback()
    holdfast.lock_in(db, name)
    db.commit()


@through("asyncpg-session")
@pytest.mark.parametrize("checks_again", [True, False])
@in_loop
async def test_an_async_session_needs_no_query_for_its_second_check(bank, way, name, checks_again):
    with shop_in(bank):
        async with opened(bank, way) as db:
            order = await db.run_sync(read)
            bank.outside(REFUND)
            await holdfast.lock_in_async(db, name)
            assert not checks_again or order.state == "refunded"
            with refused(not checks_again):
                await db.commit()


@each_server
@pytest.mark.parametrize("call", ["transaction", "once_in"])
def test_it_also_fails_a_transaction_that_holdfast_commits(bank, db, name, call):
    order = read(db)
    db.commit()
    bank.outside(REFUND)
    lock = holdfast.lock(name)
    with refused(), lock.transaction(db) if call == "transaction" else holdfast.once_in(db, name, lock=lock):
        db.get(Wallet, order.id).balance += 30
    assert bank.outside("SELECT balance FROM shop_wallet WHERE id = 1") == 100


AGAIN = {
    "a read": lambda db, order, _: order.state,
    "a refresh": lambda db, order, _: db.refresh(order),
    "a query": lambda db, *_: db.scalars(PAID).all(),
    "a column": lambda db, *_: db.scalar(select(Order.state)),
    "a count": lambda db, *_: db.scalar(select(func.count()).select_from(Order)),
    "plain SQL": lambda db, *_: db.scalar(text("select state from shop_order where id = 1")),
    "its connection": lambda db, *_: db.connection().scalar(select(Order.state)),
    "a lock that names it": lambda db, order, name: holdfast.lock_in(db, name, refresh=[order]),
}


@each_server
@pytest.mark.parametrize("again", AGAIN)
def test_a_second_check_under_the_lock_passes(bank, db, name, again):
    order = read(db)
    bank.outside(REFUND)
    holdfast.lock_in(db, name)
    with db.begin_nested():
        db.get(Wallet, 1).balance += 30
    AGAIN[again](db, order, name)
    db.commit()
    assert bank.outside("SELECT balance FROM shop_wallet WHERE id = 1") == 130


@each_server
@pytest.mark.parametrize("end", ["commit", "rollback", "a savepoint", "a refresh"])
def test_a_read_ends_when_its_transaction_expires_the_object(bank, db, name, end):
    db.expire_on_commit, order = True, read(db)
    if end == "a savepoint":
        savepoint = db.begin_nested()
        order.state = "sent"
        savepoint.rollback()
    else:
        db.refresh(order) if end == "a refresh" else getattr(db, end)()
    key = f"{name}:{order.id}"
    bank.outside(REFUND)
    holdfast.lock_in(db, key)
    with refused(end not in ("commit", "rollback")):
        db.commit()


OWN_WRITES = {
    "by key": lambda db: db.execute(update(Order), [{"id": 1, "state": "refunded", "version": 1}]),
    "a table": lambda db: db.execute(Order.__table__.update().values(state="refunded", version=2)),
    "plain SQL": lambda db: db.execute(text(REFUND)),
    "its connection": lambda db: db.connection().exec_driver_sql(REFUND.lower()),
    "an earlier transaction": lambda db: (db.execute(text(REFUND)), db.commit()),
}


@each_server
@pytest.mark.parametrize("write", OWN_WRITES)
def test_a_version_from_the_sessions_own_sql_is_no_rivals(bank, db, name, write):
    order = read(db)
    assert order.version == 1
    OWN_WRITES[write](db)
    holdfast.lock_in(db, name)
    db.commit()
    assert order.state == "refunded"
    bank.outside("UPDATE shop_order SET state = 'paid', version = 3")
    holdfast.lock_in(db, name)
    with refused():
        db.commit()


@each_server
def test_other_writes_of_the_session_do_not_hide_a_rival(bank, db, name):
    db.execute(text("UPDATE shop_order SET state = 'paid'"))
    db.commit()
    order = read(db)
    db.add(other := Order(id=2, state="new"))
    db.flush()
    other.state = "paid"
    db.execute(text("UPDATE shop_wallet SET balance = (SELECT count(*) FROM shop_order)"))
    db.commit()
    bank.outside(f"{REFUND} WHERE id = {order.id}")
    holdfast.lock_in(db, name)
    db.scalar(text("SELECT 1 AS shop_order FROM shop_wallet"))
    with refused():
        db.commit()


@each_server
@pytest.mark.parametrize("case", ["lock_only", "another column"])
def test_the_check_stands_if_no_reload_contradicts_it(bank, db, name, case):
    order = read(db)
    bank.outside(REFUND if case == "lock_only" else "UPDATE shop_order SET version = 2")
    holdfast.lock_in(db, name, lock_only=case == "lock_only")
    db.commit()
    assert order.state == "paid"


@each_server
@pytest.mark.parametrize("again", ["a read", "refresh=", "its version"])
def test_a_worker_may_list_lock_and_check_again(bank, db, name, again):
    bank.outside("INSERT INTO shop_order VALUES(2, 'paid', 1), (3, 'paid', 1), (4, 'paid', 1)")
    for order in db.scalars(PAID).all():
        if order.id < 3:
            bank.outside(f"{REFUND} WHERE id = {order.id + 2}")
        elif again == "its version":
            break
        holdfast.lock_in(db, f"{name}:{order.id}", refresh=[order] * (again == "refresh="))
        if again == "its version" or order.state == "paid":
            order.state = "sent"
        db.commit()
    assert bank.outside("SELECT count(*) FROM shop_order WHERE state = 'sent'") == 2
