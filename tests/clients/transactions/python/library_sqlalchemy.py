# SPDX-License-Identifier: MIT
"""SQLAlchemy's ORM on psycopg or PyMySQL, with a session for each request."""

from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager, suppress

import holdfast
from sqlalchemy import Connection, String, create_engine, event, make_url
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, mapped_column


class Base(DeclarativeBase):
    pass


class Account(Base):
    __tablename__ = "account"
    id: Mapped[str] = mapped_column(String(64), primary_key=True)
    balance: Mapped[int]


class Library:
    can_join = True
    db: Session

    def __init__(self, url: str, charset: str | None) -> None:
        getattr(holdfast, "setup_sqlalchemy", lambda: None)()  # the last release lacks it
        address = make_url(url)
        options: dict[str, object]
        if address.drivername == "postgresql":
            driver, options = "postgresql+psycopg", {"sslmode": "disable", "client_encoding": charset}
        else:
            driver, options = "mysql+pymysql", {"ssl_disabled": True, "charset": charset or "utf8mb4"}
        self._engine = create_engine(address.set(drivername=driver), connect_args=options, pool_size=4, max_overflow=0)
        self._second = create_engine(self._engine.url.set(database=f"{address.database}_second"), connect_args=options)

    @contextmanager
    def request(self) -> Iterator[None]:
        with Session(self._engine, expire_on_commit=False) as self.db:
            yield

    def transaction(self) -> AbstractContextManager[object]:
        return self.db.begin()

    def read(self, account_id: str) -> Account:
        return self.db.get_one(Account, account_id)

    def save(self, account: Account) -> None:
        self.db.add(account)

    def execute(self, sql: str) -> None:
        self.db.connection().exec_driver_sql(sql)

    def execute_elsewhere(self, sql: str, suffix: str) -> None:
        with (self._second if suffix else self._engine).begin() as other:
            other.exec_driver_sql(sql)

    def execute_late(self, sql: str) -> None:
        def send(connection: Connection) -> None:
            with suppress(Exception):
                connection.exec_driver_sql(sql)

        event.listen(self.db.connection(), "commit", send)
