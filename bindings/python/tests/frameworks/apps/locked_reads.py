# SPDX-License-Identifier: MIT
"""Scenes of a Django project that has a query cache or a replica. test_django_reads.py runs each in a process."""

import logging
import sys
import uuid
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress

import django
import pytest
from django.db import connection, connections, transaction
from django.test.utils import CaptureQueriesContext

import holdfast

django.setup()
from bank.models import Account, Order  # noqa: E402

said = []
logging.getLogger("holdfast").addFilter(lambda record: said.append(record.getMessage()))


def new_name():
    return uuid.uuid4().hex


@transaction.atomic
def lock_in(work, refresh):
    with transaction.atomic():  # the lock outlasts this savepoint
        holdfast.lock_in(connection, "account:1", refresh=refresh, within=20)
    work()


@transaction.atomic
def join(work, refresh):
    holdfast.lock("joined").join(connection, refresh=refresh, within=20)
    work()


def join_held(work, refresh):
    with holdfast.lock("held") as lock, transaction.atomic():
        lock.join(connection, refresh=refresh, within=20)
        work()


def in_transaction(work, refresh):
    with holdfast.lock("own").transaction(connection, refresh=refresh, within=20):
        work()


def once(work, refresh):
    with holdfast.once(new_name(), keep=60).transaction(connection, refresh=refresh, within=20):
        work()


def once_in(work, refresh):
    with holdfast.once_in(connection, new_name(), refresh=refresh, within=20):
        work()


def decorated(work, refresh):
    holdfast.lock("decorated").transaction(connection, refresh=lambda: refresh, within=20)(work)()


CALLS = [lock_in, join, join_held, in_transaction, once, once_in, decorated]


def behind_the_cache(sql):
    """Like a holder that has committed, and has not yet invalidated the cache."""
    with closing(connection.copy()) as other:
        other.ensure_connection()
        with closing(other.connection.cursor()) as cursor:
            cursor.execute(sql)
            return cursor.fetchone()[0] if cursor.description else None


def balance():
    return behind_the_cache("SELECT balance FROM account")


def deposit(account):
    account.balance += 1
    account.save()


def refreshing(call):
    account = Account.objects.get(pk=1)
    account.refresh_from_db()
    yield
    call(lambda: deposit(account), [account])


def reading(call):
    Account.objects.get(pk=1)
    yield
    call(lambda: deposit(Account.objects.get(pk=1)), [])


def assert_cached():
    Account.objects.get(pk=1)
    with CaptureQueriesContext(connection) as queries:
        Account.objects.get(pk=1)
    assert not queries, "the cache is off"


def assert_right(program):
    for call in CALLS:
        before = balance()
        for _ in program(call):
            behind_the_cache("UPDATE account SET balance = balance + 10")
        assert balance() == before + 11, f"{program.__name__} in {call.__name__} has lost an update"
        assert_cached()


def assert_right_in_a_crowd():
    @transaction.atomic
    def for_update():
        deposit(Account.objects.select_for_update().get(pk=1))

    def client(program):
        with closing(connection):
            for _ in range(5):
                program()

    for program in for_update, lambda: list(refreshing(lock_in)), lambda: list(reading(lock_in)):
        before = balance()
        with ThreadPoolExecutor(4) as pool:
            list(pool.map(client, [program] * 4))
        assert balance() == before + 20


def cache():
    assert_right(refreshing)
    assert_right(reading)
    if connection.vendor != "sqlite":
        assert_right_in_a_crowd()
    for call in CALLS:
        with suppress(Account.DoesNotExist), CaptureQueriesContext(connection) as queries:
            call(sys.exit, [Account(pk=2)])
        assert not any("'for update'" in query["sql"] for query in queries), "a statement was logged but not sent"
        assert_cached()
    assert not said, said


def own_cachalot_disabled():
    from cachalot.api import cachalot_disabled

    with transaction.atomic(), cachalot_disabled():
        holdfast.lock_in(connection, "account:1", refresh=[Account(pk=1)])
    assert_cached()


def cachalot_without_the_application():
    for call in CALLS:
        with pytest.raises(holdfast.TransactionError, match="INSTALLED_APPS"):
            call(sys.exit, [])


def cacheops_without_atomic():
    transaction.set_autocommit(False)
    Account.objects.get(pk=1)
    with pytest.raises(holdfast.TransactionError, match="inside atomic"):
        holdfast.lock_in(connection, "account:1")
    transaction.rollback()
    transaction.set_autocommit(True)


def cacheops_under_a_wrapper():
    def use_cursor(execute, sql, parameters, many, context):
        execute(sql, parameters, many, context)
        assert context["cursor"].rowcount is not None

    with connection.execute_wrapper(use_cursor):
        assert_right(reading)


def replica():
    def read():
        assert Account.objects.get(pk=1)._state.db == "default" and Order.objects.count() == 0

    connections["orders"].cursor().execute("CREATE TABLE elsewhere(id INT)")
    Order._meta.db_table = "elsewhere"
    for call in CALLS:
        call(read, [Account.objects.using("default").get(pk=1)])
        assert Account.objects.all().db == "replica"
    assert not said, said


class Router:
    """The orders have a database of their own, and are only read."""

    def db_for_read(self, model, **hints):
        return "orders" if model is Order else "replica"


if __name__ == "__main__":
    for scene in sys.argv[1:]:
        globals()[scene]()
