# SPDX-License-Identifier: MIT
"""What each call does to the objects that a session of SQLAlchemy has loaded before it."""

import pickle
import traceback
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
    TypeDecorator,
    event,
    func,
    select,
)
from sqlalchemy.exc import IntegrityError
from sqlalchemy.ext.horizontal_shard import ShardedSession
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
NEW_LINES = f"INSERT INTO shop_line(id, wallet_id, cents, paid) VALUES(98, {CART}, 7, false), (99, {CART}, 99, true)"


@pytest.fixture
def db(bank):
    with shop_in(bank) as engine, Session(engine, expire_on_commit=False) as session:
        yield session


@pytest.fixture
def statements(db):
    sent = []
    event.listen(db.bind, "before_cursor_execute", lambda *arguments: sent.append(arguments[2]))
    return sent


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


@one_dialect
@pytest.mark.parametrize("call", CALLS)
def test_each_call_renews_the_objects_and_refuses_to_write_a_new_version(bank, db, name, call):
    def charge():
        wallet.balance -= sum(line.cents for line in cart.lines)

    wallet, cart, order = db.get(Wallet, 1), load_cart(db), db.get(Order, 1)
    db.commit()
    bank.outside(DEBIT, NEW_LINES)
    CALLS[call](db, name, charge)
    assert balances(bank) == [33, 100] and order.state == "paid"
    bank.outside(REFUND)
    CALLS[call](db, name + "b", lambda: order.state == "refunded" and charge())
    assert balances(bank) == [-4, 100]
    with pytest.raises(StaleDataError, match=r"Order \(key 1\) has a new version.* refresh=") as caught:
        CALLS[call](db, name + "c", lambda: (setattr(order, "state", "refunded"), db.flush()))
    assert traceback.format_exception_only(caught.value)[0].startswith("holdfast.OutdatedObject: ")
    assert isinstance(pickle.loads(pickle.dumps(caught.value)), holdfast.OutdatedObject)


@one_dialect
@pytest.mark.parametrize("call", CALLS)
def test_no_call_takes_the_former_option(db, name, call):
    for value in True, False:
        with pytest.raises(TypeError, match="expire"):
            CALLS[call](db, name, pytest.fail, expire=value)


@each_dialect
@pytest.mark.parametrize("write", ["a value", "in place", "no row"])
def test_an_object_that_is_added_after_the_lock_is_checked(bank, db, name, write):
    user = pickle.loads(pickle.dumps(db.get(User, 1)))
    db.close()
    changes = {"in place": "UPDATE shop_user SET tags = '{\"rival\": 1}'", "no row": "DELETE FROM shop_user"}
    bank.outside(changes.get(write, "UPDATE shop_user SET points = 10"))
    holdfast.lock_in(db, name)
    db.add(user)
    user.tags.update(mine=1) if write == "in place" else setattr(user, "points", 1)
    with pytest.raises(holdfast.OutdatedObject):
        db.commit()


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
    book.price, book.weight, book.made, book.parts, book.thing, book.code = 2, 2, made.replace(2027), [], None, "c"
    holdfast.lock_in(db, name)
    db.commit()
    bank.outside("UPDATE shop_book SET pages = 2")
    holdfast.lock_in(db, name)
    assert (book.pages, book.price, book.updated.year) == (2, 2, 2020)


@one_dialect
@pytest.mark.parametrize("hides", [True, False])
def test_a_hook_neither_adds_a_filter_nor_hides_an_object(bank, db, name, statements, hides):
    @event.listens_for(db, "do_orm_execute")
    def hide_large_values(execution):
        is_plain = not execution.is_column_load and not execution.is_relationship_load
        if is_plain and not execution.execution_options.get("all"):
            criteria = with_loader_criteria(Line, Line.cents < 99), with_loader_criteria(Wallet, Wallet.balance < 999)
            execution.statement = execution.statement.options(*criteria)

    cart = db.scalars(select(Wallet).filter_by(id=CART).execution_options(all=not hides)).one()
    assert len(cart.lines) == 2
    bank.outside(NEW_LINES, "UPDATE shop_wallet SET balance = 999")
    for _ in range(3):
        holdfast.lock_in(db, name)
        assert cart.balance == 999 and [line.cents for line in cart.lines] == [30, 20, 7] + [99] * (not hides)
    assert statements[-1].count("cents <") == hides


@one_dialect
def test_a_named_object_gets_its_filter_back_after_a_commit(bank, db, name):
    cart, db.expire_on_commit = load_cart(db), True
    db.commit()
    bank.outside(NEW_LINES)
    holdfast.lock_in(db, name, refresh=[cart])
    assert [line.cents for line in cart.lines] == [30, 7]


@one_dialect
@pytest.mark.parametrize("failure", ["at the load", "at the lock"])
def test_where_private_members_fail_a_collection_that_differs_is_refused(bank, db, name, monkeypatch, failure):
    def fail(*_):
        raise AttributeError

    if failure == "at the load":
        monkeypatch.setattr("holdfast._guards.sqlalchemy.objects.filters._by_path", fail)
    wallet = db.get(Wallet, 1, options=[selectinload(Wallet.lines)])
    if failure == "at the lock":
        monkeypatch.setattr("holdfast._guards.sqlalchemy.objects.filters._option", fail)
    bank.outside(DEBIT)
    holdfast.lock_in(db, name)
    assert wallet.balance == 70 and len(wallet.lines) == 2
    cart = load_cart(db)
    with pytest.raises(holdfast.OutdatedObject, match=r"Wallet.lines .* version of SQLAlchemy; load it after"):
        holdfast.lock_in(db, name)
    assert len(cart.lines) == 1
    db.expunge(cart)
    bank.outside("DELETE FROM shop_line WHERE id = 10")
    with pytest.raises(holdfast.OutdatedObject, match=r"Wallet.lines"):
        holdfast.lock_in(db, name)


@one_dialect
@pytest.mark.parametrize("how", ["selectin", "criteria", "one query each"])
def test_a_lock_costs_the_same_statements_for_any_number_of_objects(bank, db, name, statements, how):
    def load(*conditions):
        criteria = [] if how == "selectin" else [with_loader_criteria(Line, Line.cents < 99)]
        return db.scalars(select(Wallet).where(*conditions).options(selectinload(Wallet.lines), *criteria)).all()

    bank.outside("INSERT INTO shop_wallet SELECT n, 100 FROM generate_series(4, 60) n")
    bank.outside("INSERT INTO shop_line SELECT 10 * n, n, 30, false FROM generate_series(4, 60) n")
    wallets = [load(Wallet.id == pk)[0] for pk in range(1, 61)] if how == "one query each" else load()
    statements.clear()
    for wallet in wallets:
        bank.outside("UPDATE shop_wallet SET balance = balance + 1")
        holdfast.lock_in(db, name)
        wallet.balance -= wallet.lines[0].cents
        db.commit()
    assert len(statements) <= 11 * 60 and bank.outside("SELECT sum(balance) FROM shop_wallet") == 60 * 130


@one_dialect
def test_a_job_in_an_open_transaction_checks_the_earlier_changes(bank, db, name):
    db.begin()
    wallet = db.get(Wallet, 1)
    wallet.balance += 5
    bank.outside(DEBIT)
    with pytest.raises(holdfast.OutdatedObject), holdfast.once_in(db, name):
        pytest.fail("entered")


@one_dialect
@pytest.mark.parametrize("call", ["lock_in", "join", "transaction"])
def test_a_replica_answers_no_read_under_a_lock(bank, db, name, call):
    class Routing(Session):
        def get_bind(self, mapper=None, clause=None, **options):
            return replica if isinstance(clause, Select) else db.bind

    def deposit():
        wallet.balance += routing.scalar(select(User.points))

    with shop_in(SimpleNamespace(dialect="sqlite", driver="sqlite3", url="replica.db")) as replica:
        with Routing(expire_on_commit=False) as routing:
            wallet = routing.get(Wallet, 1)
            routing.commit()
            bank.outside(DEBIT, "UPDATE shop_user SET points = 5")
            CALLS[call](routing, name, deposit)
            assert balances(bank) == [75, 100] and routing.scalar(select(User.points)) == 0


@one_dialect
@pytest.mark.parametrize("kind", ["binds", "shards"])
def test_the_objects_of_each_database_are_renewed(bank, db, name, kind):
    with shop_in(SimpleNamespace(dialect="sqlite", driver="sqlite3", url="other.db")) as other:
        choosers = {f"{each}_chooser": lambda *_, **__: ["far"] for each in ("shard", "identity", "execute")}
        shards = {"near": db.bind, "far": other}
        with (
            Session(db.bind, binds={User: other})
            if kind == "binds"
            else ShardedSession(shards=shards, **choosers) as far
        ):
            user = far.get(User, 1)
            with other.begin() as connection:
                connection.exec_driver_sql("UPDATE shop_user SET points = 5")
            holdfast.lock_in(far if kind == "binds" else far.connection(bind_arguments={"shard_id": "near"}), name)
            assert user.points == 5


@one_dialect
def test_without_autoflush_a_new_object_may_be_incomplete(bank, db, name):
    db.autoflush = False
    wallet = db.get(Wallet, 1)
    db.add(line := Line(id=99, wallet_id=1, paid=False))
    holdfast.lock_in(db, name, refresh=[wallet])
    line.cents = wallet.balance
    db.commit()
    assert bank.outside("SELECT cents FROM shop_line WHERE id = 99") == 100


@one_dialect
def test_the_failed_flush_of_a_lock_names_its_remedies(db, name):
    db.add(Line(id=99, wallet_id=1, paid=False))
    with db.no_autoflush:
        holdfast.lock_in(db, name + "a")
    holdfast.lock_in(db, name + "b", lock_only=True)
    with pytest.raises(IntegrityError, match=r"Holdfast's lock.*no_autoflush.*lock_only"):
        holdfast.lock_in(db, name)


class Code(TypeDecorator):
    impl, cache_ok = CHAR(5), True

    def process_bind_param(self, value, dialect):
        return (value or "none").lower()


@each_dialect
@pytest.mark.parametrize("code", ["Ab", None])
@pytest.mark.parametrize("has_rival", [False, True])
def test_a_type_may_change_the_value_that_it_stores(bank, db, name, code, has_rival):
    class Coupon(declarative_base()):
        __tablename__ = "shop_coupon"
        id = Column(Integer, primary_key=True)
        code = Column(Code)

    Coupon.metadata.drop_all(db.bind)
    Coupon.metadata.create_all(db.bind)
    db.add(coupon := Coupon(code=code))
    db.commit()
    coupon.code = "new"
    if has_rival:
        bank.outside("UPDATE shop_coupon SET code = 'AB'")
    with pytest.raises(holdfast.OutdatedObject) if has_rival else nullcontext():
        holdfast.lock_in(db, name)


@one_dialect
def test_a_retry_keeps_the_check_of_its_caller(bank, db, name):
    @holdfast.lock(name).transaction(db, refresh=lambda: [wallet], retries=1)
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
                async with holdfast.once_in(db, name, commit=True, refresh=[wallet]):
                    wallet.balance -= 5
    assert (wallet.balance, len(cart.lines)) == (95, 1)


@one_dialect
def test_a_repeated_key_is_no_conflict(bank, db, name):
    order = db.get(Order, 1)
    with Session(db.bind) as first, holdfast.once_in(first, name):
        first.get(Order, 1).state = "refunded"
    with holdfast.once_in(db, name) as job:
        assert job.done
    db.close()
    assert order.state == "refunded"


# Changes that are not flushed


@through("-session")
@in_loop
async def test_a_second_lock_follows_work_under_the_first(bank, way, name):
    def join(db, name, **options):
        return holdfast.all(name, name + "+").join_async(db, **options)

    with shop_in(bank):
        for lock in holdfast.lock_in_async, join:
            async with opened(bank, way) as db, db.begin():
                for pk in 1, 2:
                    await lock(db, f"{name}:{pk}")
                    (await db.get(Wallet, pk)).balance -= 1
    assert balances(bank) == [98, 98]


@one_dialect
@pytest.mark.parametrize("call", ["lock_in", "join"])
def test_such_work_is_refused_if_its_row_has_changed(bank, db, name, call):
    holdfast.lock_in(db, name)
    db.get(Wallet, 1).balance -= 5
    bank.outside(DEBIT)
    for _ in range(2):
        with pytest.raises(holdfast.OutdatedObject):
            CALLS[call](db, name + "b", pytest.fail)


@through("asyncpg-session", "psycopg-session", "aiomysql-session")
@in_loop
async def test_no_flush_precedes_the_lock(bank, way, name):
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
                await lock(db, name)
            assert order[0].startswith("holdfast_") and order[-1] == "INSERT INTO shop_line"


def charge_new_lines(lock, wallet):
    def hook(db, *_):
        for line in list(db.new):
            lock(db, f"wallet:{wallet.id}", refresh=[wallet])
            wallet.balance -= line.cents

    return hook


@each_dialect
@pytest.mark.parametrize(
    "lock", [holdfast.lock_in, lambda db, name, **o: holdfast.lock(name).join(db, **o)], ids=["lock_in", "join"]
)
def test_a_lock_in_a_hook_of_the_flush(bank, db, lock):
    wallet = db.get(Wallet, 1)
    db.commit()
    bank.outside(DEBIT)
    event.listen(db, "before_flush", charge_new_lines(lock, wallet))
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
            event.listen(db.sync_session, "before_flush", charge_new_lines(holdfast.lock_in, wallet))
            wallet.lines.append(Line(id=1, cents=5, paid=False))
    assert balances(bank) == [65, 100] and bank.outside("SELECT wallet_id FROM shop_line WHERE id = 1") == 1


@one_dialect
def test_a_lock_in_the_middle_of_a_flush(bank, db, name):
    def lock(_mapper, connection, _line):
        holdfast.lock_in(connection, name)

    wallet, order = db.get(Wallet, 1, options=[selectinload(Wallet.lines)]), db.get(Order, 1)
    wallet.balance, order.state = 95, "refunded"
    wallet.lines.append(Line(id=1, cents=5, paid=False))
    event.listen(Line, "after_insert", lock)
    try:
        db.commit()
    finally:
        event.remove(Line, "after_insert", lock)
    assert balances(bank) == [95, 100] and len(wallet.lines) == 3


@one_dialect
@pytest.mark.parametrize("has_rival", [False, True])
def test_an_unflushed_member_survives_unless_a_rival_has_changed_the_collection(bank, db, name, has_rival):
    cart, db.autoflush = load_cart(db), False
    cart.lines.append(Line(id=1, cents=5, paid=False))
    bank.outside(NEW_LINES if has_rival else DEBIT)
    with pytest.raises(holdfast.OutdatedObject, match=r"Wallet.lines") if has_rival else nullcontext():
        CALLS["lock_in"](db, name, lambda: None)
    assert [line.cents for line in cart.lines] == [30, 5]
    assert bank.outside("SELECT count(*) FROM shop_line WHERE id = 1") == (not has_rival)


# Connections


@one_dialect
def test_the_join_of_a_connection_reloads_a_single_child(bank, db, name):
    base = declarative_base()

    class Entry(base):
        __table__ = Line.__table__.to_metadata(base.metadata)

    class Purse(base):
        __table__ = Wallet.__table__.to_metadata(base.metadata)
        line = relationship(Entry, uselist=False)

    bank.outside("DELETE FROM shop_line")
    purses = db.scalars(select(Purse).order_by(Purse.id).options(selectinload(Purse.line))).all()
    bank.outside("INSERT INTO shop_line(id, wallet_id, cents, paid) VALUES(7, 1, 7, false)")
    holdfast.lock(name).join(db.connection())
    assert [purse.line and purse.line.id for purse in purses] == [7, None, None]


@one_dialect
def test_a_transaction_of_a_connection_renews_the_objects_of_its_session(bank, db, name):
    with db.bind.connect() as connection, Session(connection, expire_on_commit=False) as session:
        wallet = session.get(Wallet, 1)
        session.commit()
        bank.outside(DEBIT)
        with holdfast.lock(name).transaction(connection):
            wallet.balance -= 5
            session.commit()
    assert balances(bank) == [65, 100] and wallet.balance == 65
