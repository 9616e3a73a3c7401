# SPDX-License-Identifier: MIT
"""What each call does to the objects that a session of SQLAlchemy has loaded before it."""

import pickle
from contextlib import nullcontext
from datetime import datetime
from decimal import Decimal
from types import SimpleNamespace

import pytest
from shop_models import CART, Line, Order, User, Wallet, shop_in
from sqlalchemy import (
    CHAR,
    JSON,
    Column,
    DateTime,
    Float,
    ForeignKey,
    Integer,
    Numeric,
    PickleType,
    Select,
    event,
    func,
    select,
)
from sqlalchemy.orm import Session, declarative_base, deferred, relationship, selectinload, with_loader_criteria
from sqlalchemy.orm.exc import StaleDataError

import holdfast
from async_databases import opened, through
from databases import only
from support import in_loop

pytestmark = pytest.mark.usefixtures("holdfast_store")
each_dialect = only("sqlite3-plain", "psycopg-plain", "pymysql-plain")
one_dialect = only("psycopg-plain")
DEBIT = "UPDATE shop_wallet SET balance = 70 WHERE id = 1"
REFUND = "UPDATE shop_order SET state = 'refunded', version = 2"


@pytest.fixture
def db(bank):
    with shop_in(bank) as engine, Session(engine, expire_on_commit=False) as session:
        yield session


@pytest.fixture
def statements(db):
    sent = []
    event.listen(db.bind, "before_cursor_execute", lambda *arguments: sent.append(arguments[2]))
    return sent


@pytest.fixture
def warnings(caplog, monkeypatch):
    monkeypatch.setattr("holdfast._guards.objects.harm._warned", {})
    return lambda: [record.getMessage() for record in caplog.records if record.levelname == "WARNING"]


def balances(bank):
    return [bank.outside(f"SELECT balance FROM shop_wallet WHERE id = {pk}") for pk in (1, 2)]


def load_cart(db):
    return db.scalars(select(Wallet).filter_by(id=CART).options(selectinload(Wallet.lines.and_(~Line.paid)))).one()


def committing(lock):
    def run(db, name, work, **options):
        lock(db, name, **options)
        work()
        db.commit()

    return run


CALLS = {
    "lock_in": committing(holdfast.lock_in),
    "lock_in on the connection": committing(
        lambda db, name, **options: holdfast.lock_in(db.connection(), name, **options)
    ),
    "join": committing(lambda db, name, **options: holdfast.lock(name).join(db, **options)),
    "join on the connection": committing(
        lambda db, name, **options: holdfast.lock(name).join(db.connection(), **options)
    ),
    "transaction": lambda db, name, work, **options: holdfast.lock(name).transaction(db, **options)(work)(),
    "decorator": lambda db, name, work, **options: holdfast.lock(lambda: name).transaction(db, **options)(work)(),
    "once": lambda db, name, work, **options: holdfast.once(name).transaction(db, **options)(work)(),
    "once_in": lambda db, name, work, **options: holdfast.once_in(db, name, commit=True, **options)(work)(),
}


# expire=False


@one_dialect
@pytest.mark.parametrize("call", CALLS)
def test_each_call_keeps_the_objects_and_refuses_an_outdated_write(bank, db, name, call):
    def charge():
        wallet.balance -= sum(line.cents for line in cart.lines)

    wallet, cart = db.get(Wallet, 1), load_cart(db)
    db.commit()
    CALLS[call](db, name, charge, expire=False)
    assert balances(bank) == [70, 100]
    bank.outside("UPDATE shop_wallet SET balance = 50 WHERE id = 1")
    with pytest.raises(holdfast.OutdatedObject, match=r"Wallet.balance has changed .* refresh="):
        CALLS[call](db, name + "b", charge, expire=False)
    db.rollback()
    assert balances(bank) == [50, 100]


@each_dialect
@pytest.mark.parametrize("write", ["another column", "the same value", "in place", "delete", "added later", "no row"])
def test_each_kind_of_write_is_checked(bank, db, name, write):
    user = db.get(User, 1)
    db.close() if write == "added later" else db.commit()
    changes = {"in place": "UPDATE shop_user SET tags = '{\"rival\": 1}'", "no row": "DELETE FROM shop_user"}
    bank.outside(changes.get(write, "UPDATE shop_user SET points = 10"))
    holdfast.lock_in(db, name, expire=False)
    db.add(user)
    if write == "in place":
        user.tags["mine"] = 1
    elif write in ("delete", "no row"):
        db.delete(user)
    elif write == "another column":
        user.rate = 2
    else:
        user.points = 0 if write == "the same value" else 1
    with pytest.raises(holdfast.OutdatedObject):
        db.commit()


@one_dialect
@pytest.mark.parametrize("has_rival", [False, True])
def test_a_change_in_place_from_before_the_wait_is_checked(bank, db, name, has_rival):
    @event.listens_for(db.bind, "before_cursor_execute")
    def during_the_wait(connection, cursor, sql, *_):
        if has_rival and "holdfast_lock" in sql:
            bank.outside("UPDATE shop_user SET tags = '{\"rival\": 1}'")

    user = db.get(User, 1)
    user.tags["mine"] = 1
    with pytest.raises(holdfast.OutdatedObject) if has_rival else nullcontext():
        CALLS["lock_in"](db, name, lambda: None, expire=False)
    assert list(bank.outside("SELECT tags FROM shop_user")) == ["rival" if has_rival else "mine"]


@one_dialect
def test_a_version_fails_as_sqlalchemy_would(bank, db, name):
    order = db.get(Order, 1)
    bank.outside(REFUND)
    holdfast.lock_in(db, name, expire=False)
    order.state = "refunded"
    with pytest.raises(StaleDataError, match=r"Order.state has changed") as caught:
        db.commit()
    assert isinstance(pickle.loads(pickle.dumps(caught.value)), holdfast.OutdatedObject)


class Opaque:
    """It has no comparison."""


@each_dialect
def test_a_value_that_the_database_has_converted_is_no_change(bank, db, name):
    base = declarative_base()

    class Item(base):
        __tablename__ = "shop_item"
        id = Column(Integer, primary_key=True)
        count, price, weight = Column(Integer), Column(Numeric(6, 2)), Column(Float)
        made, parts, thing = Column(DateTime), Column(JSON), Column(PickleType)
        code = Column(CHAR(5), default="b ")
        updated = Column(DateTime, server_default=func.now())

    class Book(Item):
        __tablename__ = "shop_book"
        id = Column(ForeignKey(Item.id), primary_key=True)
        pages = deferred(Column(Integer))

    base.metadata.create_all(db.bind)
    made = datetime(2026, 1, 2, 3, 4, 5, 678901)
    book = Book(price=Decimal("1.239"), weight=0.123456789, made=made, parts={1: (2,)}, thing=Opaque(), pages=1)
    db.add(book)
    db.flush()
    assert book.updated
    db.commit()
    bank.outside("UPDATE shop_item SET updated = '2020-01-01 00:00:00'")
    holdfast.lock_in(db, name, expire=False)
    book.count = 1
    db.commit()
    bank.outside("UPDATE shop_book SET pages = 2")
    holdfast.lock_in(db, name, expire=False)
    book.count = 2
    with pytest.raises(holdfast.OutdatedObject, match=r"Book.pages"):
        db.commit()


@one_dialect
def test_a_named_object_keeps_the_filter_of_its_collection(bank, db, name, statements):
    @event.listens_for(db, "do_orm_execute")
    def hide_large_lines(execution):
        if not execution.is_column_load and not execution.is_relationship_load:
            execution.statement = execution.statement.options(with_loader_criteria(Line, Line.cents < 99))

    cart = load_cart(db)
    bank.outside(
        f"INSERT INTO shop_line(id, wallet_id, cents, paid) VALUES(98, {CART}, 7, false), (99, {CART}, 99, false)"
    )
    for _ in range(3):
        holdfast.lock_in(db, name, refresh=[cart], expire=False)
        assert [line.cents for line in cart.lines] == [30, 7]
    assert statements[-1].count("cents <") == 1


@one_dialect
def test_a_named_object_leaves_its_parent_alone(bank, db, name):
    base = declarative_base()

    class Owner(base):
        __table__ = User.__table__.to_metadata(base.metadata)

    class Purse(base):
        __table__ = Wallet.__table__.to_metadata(base.metadata)
        owner = relationship(Owner, primaryjoin="foreign(Purse.id) == Owner.id", lazy="joined", viewonly=True)
        lines = relationship("Entry")

    class Entry(base):
        __table__ = Line.__table__.to_metadata(base.metadata)

    purse = db.get(Purse, 1, options=[selectinload(Purse.lines.and_(~Entry.paid))])
    owner = purse.owner
    bank.outside("UPDATE shop_user SET points = 10")
    holdfast.lock_in(db, name, refresh=[purse], expire=False)
    assert (owner.points, len(purse.lines)) == (0, 1)


@one_dialect
def test_a_job_in_an_open_transaction_checks_the_earlier_changes(bank, db, name):
    db.begin()
    wallet = db.get(Wallet, 1)
    wallet.balance += 5
    bank.outside(DEBIT)
    with pytest.raises(holdfast.OutdatedObject), holdfast.once_in(db, name, expire=False):
        pytest.fail("entered")


@one_dialect
@pytest.mark.parametrize("expire", [True, False])
@pytest.mark.parametrize("call", ["lock_in", "join", "transaction"])
def test_a_replica_answers_no_refresh(bank, db, name, call, expire, warnings, monkeypatch):
    class Routing(Session):
        def get_bind(self, mapper=None, clause=None, **options):
            return replica if isinstance(clause, Select) else db.bind

    def deposit():
        wallet.balance += 5
        assert not warnings()
        for _ in range(2):
            routing.scalar(select(User.points))

    monkeypatch.setattr("holdfast._guards.checks.session_routing._warned", {})
    with shop_in(SimpleNamespace(dialect="sqlite", driver="sqlite3", url="replica.db")) as replica:
        with Routing(expire_on_commit=False) as routing:
            wallet = routing.get(Wallet, 1)
            routing.commit()
            bank.outside(DEBIT)
            CALLS[call](routing, name, deposit, refresh=[wallet], expire=expire)
    assert balances(bank) == [75, 100] and ["reads User through another bind" in text for text in warnings()] == [True]


@one_dialect
def test_an_object_that_was_loaded_through_another_can_be_named(bank, db, name):
    line = db.get(Line, 10, options=[selectinload(Line.wallet).selectinload(Wallet.lines)])
    bank.outside(DEBIT)
    holdfast.lock_in(db, name, refresh=[line.wallet], expire=False)
    assert line.wallet.balance == 70 and len(line.wallet.lines) == 2


@one_dialect
def test_without_autoflush_a_new_object_may_be_incomplete(bank, db, name):
    db.autoflush = False
    wallet = db.get(Wallet, 1)
    db.add(line := Line(id=99, wallet_id=1, paid=False))
    holdfast.lock_in(db, name, refresh=[wallet], expire=False)
    line.cents = wallet.balance
    db.commit()
    assert bank.outside("SELECT cents FROM shop_line WHERE id = 99") == 100


@one_dialect
def test_a_retry_keeps_the_check_of_its_caller(bank, db, name):
    @holdfast.lock(name).transaction(db, refresh=lambda: [wallet], expire=False, retries=1)
    def refund():
        tries.append(len(cart.lines))
        wallet.balance += 30
        order.state = "refunded"
        if len(tries) == 1:
            bank.outside(REFUND)
            raise holdfast.SerializationFailure("a conflict")

    wallet, order, cart, tries = db.get(Wallet, 1), db.get(Order, 1), load_cart(db), []
    db.commit()
    with pytest.raises(StaleDataError):
        refund()
    assert tries == [1, 1] and balances(bank) == [100, 100]


@through("asyncpg-session")
@in_loop
async def test_a_repeated_key_leaves_the_objects_as_they_were(bank, way, name):
    with shop_in(bank):
        async with opened(bank, way) as db:
            wallet, cart = await db.get(Wallet, 1), await db.run_sync(load_cart)
            await db.commit()
            for _ in range(2):
                async with holdfast.once_in(db, name, commit=True, refresh=[wallet], expire=False):
                    wallet.balance -= 5
    assert (wallet.balance, len(cart.lines)) == (95, 1)


@only("sqlite3-plain")
def test_the_option_takes_only_a_bool(db):
    with pytest.raises(TypeError, match="expire= takes True or False"):
        holdfast.lock_in(db, "a", expire="no")


# Changes that are not flushed


@through("-session")
@pytest.mark.parametrize("expire", [True, False])
@in_loop
async def test_a_second_lock_follows_work_under_the_first(bank, way, name, expire):
    def join(db, name, **options):
        return holdfast.all(name, name + "+").join_async(db, **options)

    with shop_in(bank):
        for lock in holdfast.lock_in_async, join:
            async with opened(bank, way) as db, db.begin():
                for pk in 1, 2:
                    await lock(db, f"{name}:{pk}", expire=expire)
                    (await db.get(Wallet, pk)).balance -= 1
    assert balances(bank) == [98, 98]


@one_dialect
@pytest.mark.parametrize("call", ["lock_in", "join"])
def test_the_default_refuses_such_work_if_its_row_has_changed(bank, db, name, call):
    holdfast.lock_in(db, name)
    db.get(Wallet, 1).balance -= 5
    bank.outside(DEBIT)
    for _ in range(2):
        with pytest.raises(holdfast.OutdatedObject):
            CALLS[call](db, name + "b", pytest.fail)


@through("asyncpg-session", "psycopg-session", "aiomysql-session")
@pytest.mark.parametrize("expire", [True, False])
@in_loop
async def test_no_flush_precedes_the_lock(bank, way, name, expire):
    def note(connection, cursor, sql, *_):
        words = "holdfast_lock", "holdfast_begin_work", "holdfast_join", "INSERT INTO shop_line"
        order.extend(word for word in words if word in sql)

    with shop_in(bank):
        for pk, lock in enumerate(
            [holdfast.lock_in_async, lambda db, name, **o: holdfast.lock(name).join_async(db, **o)]
        ):
            async with opened(bank, way) as db, db.begin():
                order = []
                event.listen(db.bind.sync_engine, "before_cursor_execute", note)
                db.add(Line(id=pk, wallet_id=1, cents=1, paid=False))
                await lock(db, name, expire=expire)
            assert order[0].startswith("holdfast_") and order[-1] == "INSERT INTO shop_line"


def charge_new_lines(lock, wallet, expire):
    def hook(db, *_):
        for line in list(db.new):
            lock(db, f"wallet:{wallet.id}", refresh=[wallet], expire=expire)
            wallet.balance -= line.cents

    return hook


@each_dialect
@pytest.mark.parametrize("expire", [True, False])
@pytest.mark.parametrize(
    "lock", [holdfast.lock_in, lambda db, name, **o: holdfast.lock(name).join(db, **o)], ids=["lock_in", "join"]
)
def test_a_lock_in_a_hook_of_the_flush(bank, db, lock, expire):
    wallet = db.get(Wallet, 1)
    db.commit()
    bank.outside(DEBIT)
    event.listen(db, "before_flush", charge_new_lines(lock, wallet, expire))
    db.add_all([Line(id=pk, wallet_id=1, cents=5, paid=False) for pk in (1, 2)])
    db.commit()
    assert balances(bank) == [60, 100]


@through("asyncpg-session")
@in_loop
async def test_a_hook_of_an_async_session_keeps_a_new_member(bank, way):
    with shop_in(bank):
        async with opened(bank, way) as db, db.begin():
            wallet = await db.get(Wallet, 1, options=[selectinload(Wallet.lines)])
            bank.outside(DEBIT)
            event.listen(db.sync_session, "before_flush", charge_new_lines(holdfast.lock_in, wallet, expire=False))
            wallet.lines.append(Line(id=1, cents=5, paid=False))
    assert balances(bank) == [65, 100] and bank.outside("SELECT wallet_id FROM shop_line WHERE id = 1") == 1


# The default


@one_dialect
@pytest.mark.parametrize("call", ["lock_in", "join", "transaction"])
def test_the_default_warns_once_of_each_harm(bank, db, name, call, warnings):
    order = db.get(Order, 1)
    for version, count in (1, 0), (2, 1), (3, 1):
        db.commit()
        bank.outside(f"UPDATE shop_order SET version = {version}")
        CALLS[call](db, name, lambda: order.state)
        assert len(warnings()) == count
    for is_named, count in (True, 1), (False, 2), (False, 2):
        cart = load_cart(db)
        db.commit()
        CALLS[call](db, name, lambda: None, refresh=[cart] * is_named)
        assert len(warnings()) == count
    assert "Order with a newer version" in warnings()[0] and "Wallet.lines" in warnings()[1]
    assert all("expire=False" in text for text in warnings())


@one_dialect
def test_the_join_of_a_connection_sends_one_query_for_each_class(bank, db, name, statements, warnings):
    lines, wallets = db.scalars(select(Line).options(selectinload(Line.wallet))).all(), db.scalars(select(Wallet)).all()
    cart = load_cart(db)
    bank.outside(DEBIT, "UPDATE shop_line SET wallet_id = 1 WHERE id = 20")
    statements.clear()
    holdfast.lock(name).join(db.connection())
    db.close()
    assert len([sql for sql in statements if "shop_" in sql]) == 2
    assert sorted(wallet.balance for wallet in wallets) == [70, 100, 100] and len(cart.lines) == 1
    assert [line.wallet.id for line in lines if line.id == 20] == [1] and "not reloaded" in warnings()[0]


@one_dialect
def test_the_join_of_a_connection_reloads_a_single_child(bank, db, name, statements):
    base = declarative_base()

    class Entry(base):
        __table__ = Line.__table__.to_metadata(base.metadata)

    class Purse(base):
        __table__ = Wallet.__table__.to_metadata(base.metadata)
        line = relationship(Entry, uselist=False)

    bank.outside("DELETE FROM shop_line")
    purses = db.scalars(select(Purse).order_by(Purse.id).options(selectinload(Purse.line))).all()
    bank.outside("INSERT INTO shop_line(id, wallet_id, cents, paid) VALUES(7, 1, 7, false)")
    statements.clear()
    holdfast.lock(name).join(db.connection())
    assert [purse.line and purse.line.id for purse in purses] == [7, None, None]
    assert len([sql for sql in statements if "shop_" in sql]) == 2


@one_dialect
def test_the_join_of_a_connection_leaves_the_objects_readable(bank, db, name):
    with db.bind.begin() as connection, Session(connection) as session:
        user, wallet = session.get(User, 1), session.get(Wallet, 1)
        holdfast.lock(name).join(connection)
        connection.exec_driver_sql(DEBIT)
        assert wallet.balance == 70
    assert (user.points, wallet.balance) == (0, 70)
