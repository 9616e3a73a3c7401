# SPDX-License-Identifier: MIT
"""Django's ORM on psycopg or mysqlclient, with a persistent connection."""

from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, closing, contextmanager, suppress
from typing import Any
from urllib.parse import urlsplit

import django
from django.conf import settings
from django.db import close_old_connections, connection, connections, models, transaction
from django.db.backends.signals import connection_created


def configure(database_url: str) -> None:
    url = urlsplit(database_url)
    database = {
        "ENGINE": f"django.db.backends.{url.scheme}",
        "HOST": url.hostname,
        "PORT": url.port,
        "USER": url.username,
        "NAME": url.path[1:],
        "CONN_MAX_AGE": None,
        "OPTIONS": {"sslmode": "disable"} if url.scheme == "postgresql" else {"ssl_mode": "DISABLED"},
    }
    others = {f"other{suffix}": {**database, "NAME": url.path[1:] + suffix} for suffix in ("", "_second")}
    settings.configure(DATABASES={"default": database, **others})
    django.setup()


def define_account() -> Any:
    """A model can be defined only after the settings."""

    class Account(models.Model):
        id = models.CharField(max_length=64, primary_key=True)
        balance = models.IntegerField()

        class Meta:
            app_label = "bank"
            db_table = "account"

    return Account


class Library:
    can_join = True
    db = connection

    def __init__(self, url: str, charset: str | None) -> None:
        configure(url)
        self._accounts = define_account().objects
        self._late: list[str] = []
        if charset:
            connection_created.connect(lambda **_: self.execute(f"SET NAMES '{charset}'"), weak=False)

    @contextmanager
    def request(self) -> Iterator[None]:
        try:
            with connection.execute_wrapper(self._follow_close):
                yield
        finally:
            self._late.clear()
            close_old_connections()

    def transaction(self) -> AbstractContextManager[object]:
        return transaction.atomic()

    def read(self, account_id: str) -> Any:
        return self._accounts.get(pk=account_id)

    def save(self, account: Any) -> None:
        account.save()

    def execute(self, sql: str) -> None:
        with connection.cursor() as cursor:
            cursor.execute(sql)

    def execute_elsewhere(self, sql: str, suffix: str) -> None:
        with closing(connections[f"other{suffix}"]) as other, other.cursor() as cursor:
            cursor.execute(sql)

    def execute_late(self, sql: str) -> None:
        self._late.append(sql)

    def _follow_close(self, execute: Callable[..., object], sql: str, *arguments: object) -> object:
        """Django has no hook before the commit, but a wrapper of statements also gets Holdfast's close."""
        result = execute(sql, *arguments)
        while self._late and ("holdfast_close" in sql or "holdfast_end" in sql):
            with suppress(Exception):
                self.execute(self._late.pop(0))
        return result
