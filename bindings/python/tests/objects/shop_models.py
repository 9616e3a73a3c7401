# SPDX-License-Identifier: MIT
"""The models of the tests in this folder, and their rows."""

from contextlib import contextmanager
from datetime import datetime
from decimal import Decimal

from sqlalchemy import JSON, ForeignKey, Numeric, String, create_engine, insert, select
from sqlalchemy.ext.mutable import MutableDict
from sqlalchemy.orm import DeclarativeBase, Mapped, mapped_column, relationship


class Base(DeclarativeBase):
    pass


class Line(Base):
    __tablename__ = "shop_line"
    id: Mapped[int] = mapped_column(primary_key=True, autoincrement=False)
    wallet_id: Mapped[int] = mapped_column(ForeignKey("shop_wallet.id"))
    cents: Mapped[int]
    paid: Mapped[bool]
    wallet: Mapped[Wallet] = relationship(back_populates="lines")


class Wallet(Base):
    __tablename__ = "shop_wallet"
    id: Mapped[int] = mapped_column(primary_key=True, autoincrement=False)
    balance: Mapped[int]
    lines: Mapped[list[Line]] = relationship(back_populates="wallet", cascade="all, delete-orphan", order_by=Line.id)


class Order(Base):
    __tablename__ = "shop_order"
    id: Mapped[int] = mapped_column(primary_key=True, autoincrement=False)
    state: Mapped[str] = mapped_column(String(20))
    version: Mapped[int] = mapped_column()
    __mapper_args__ = {"version_id_col": version}  # noqa: RUF012


class User(Base):
    __tablename__ = "shop_user"
    id: Mapped[int] = mapped_column(primary_key=True, autoincrement=False)
    points: Mapped[int]
    rate: Mapped[Decimal] = mapped_column(Numeric(6, 2))
    seen: Mapped[datetime] = mapped_column(nullable=True)
    tags = mapped_column(MutableDict.as_mutable(JSON))


CART = 3  # this wallet is never locked
ROWS = {
    Wallet: [{"id": n, "balance": 100} for n in (1, 2, CART)],
    Line: [
        {"id": 10 * n + paid, "wallet_id": n, "cents": 30 - 10 * paid, "paid": bool(paid)}
        for n in (1, 2, CART)
        for paid in (0, 1)
    ],
    Order: [{"id": 1, "state": "paid", "version": 1}],
    User: [{"id": 1, "points": 0, "rate": Decimal(1), "tags": {}}],
}


def address(bank, driver):
    location = f"///{bank.url}" if bank.dialect == "sqlite" else bank.url.partition(":")[2]
    return f"{bank.dialect}+{driver.replace('sqlite3', 'pysqlite')}:{location}"


def settings(bank):
    """As the guides recommend."""
    return {} if bank.dialect == "sqlite" else {"isolation_level": "READ COMMITTED"}


@contextmanager
def shop_in(bank):
    """Yield an engine whose database has the rows."""
    plain = {"ssl_disabled": True} if bank.driver == "pymysql" else {}
    engine = create_engine(address(bank, bank.driver), connect_args=plain, **settings(bank))
    try:
        Base.metadata.create_all(engine)
        reset(engine)
        yield engine
    finally:
        engine.dispose()


def reset(engine):
    with engine.begin() as connection:
        for model in reversed(ROWS):
            connection.execute(model.__table__.delete())
        for model, rows in ROWS.items():
            connection.execute(insert(model), rows)


def all_rows(engine):
    with engine.connect() as connection:
        return [list(map(tuple, connection.execute(select(model).order_by(model.id)))) for model in ROWS]
