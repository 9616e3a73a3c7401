# SPDX-License-Identifier: MIT
"""psycopg or PyMySQL, with one connection."""

from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress
from dataclasses import dataclass
from typing import Any
from urllib.parse import urlsplit


@dataclass
class Account:
    id: str
    balance: int


class Library:
    can_join = False

    def __init__(self, url: str, charset: str | None) -> None:
        self._url, self._charset = urlsplit(url), charset
        self.db = self.connect()

    def connect(self, suffix: str = "") -> Any:
        url = self._url._replace(path=self._url.path + suffix)
        if url.scheme == "postgresql":
            import psycopg

            return psycopg.connect(url.geturl(), sslmode="disable", client_encoding=self._charset)
        import pymysql

        return pymysql.connect(
            host=url.hostname,
            port=url.port or 3306,
            user=url.username,
            database=url.path[1:],
            charset=self._charset or "utf8mb4",
            ssl_disabled=True,
        )

    @contextmanager
    def request(self) -> Iterator[None]:
        is_open = not self.db.closed if self._url.scheme == "postgresql" else self.db.open
        if not is_open:
            self.db = self.connect()
        yield

    @contextmanager
    def transaction(self) -> Iterator[None]:
        if self._url.scheme == "postgresql":
            with self.db.transaction():
                yield
            return
        self.db.autocommit(True)  # or once_in() could not tell this transaction from one that a statement has begun
        try:
            self.db.begin()
            yield
            self.db.commit()
        except BaseException:
            self.db.rollback()
            raise
        finally:
            if self.db.open:
                self.db.autocommit(False)

    def read(self, account_id: str) -> Account:
        with self.db.cursor() as cursor:
            cursor.execute("SELECT balance FROM account WHERE id = %s", [account_id])
            (balance,) = cursor.fetchone()
        return Account(account_id, balance)

    def save(self, account: Account) -> None:
        with self.db.cursor() as cursor:
            cursor.execute("UPDATE account SET balance = %s WHERE id = %s", [account.balance, account.id])

    def execute(self, sql: str) -> None:
        with self.db.cursor() as cursor:
            cursor.execute(sql)

    def execute_elsewhere(self, sql: str, suffix: str) -> None:
        with closing(self.connect(suffix)) as other, other.cursor() as cursor:
            cursor.execute(sql)
            other.commit()

    def execute_late(self, sql: str) -> None:
        """A driver has no hook."""
        with suppress(Exception):
            self.execute(sql)
