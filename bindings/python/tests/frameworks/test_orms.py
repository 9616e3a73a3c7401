# SPDX-License-Identifier: MIT
"""The examples for Flask, peewee, Tortoise and other drivers, on a protected table."""

import asyncio
import sys
from contextlib import closing, suppress
from importlib import import_module
from types import SimpleNamespace

import pytest
from servers import concurrently
from sqlalchemy.ext.automap import automap_base
from tortoise import Tortoise
from tortoise.backends.base.executor import EXECUTOR_CACHE
from tortoise.signals import post_save
from tortoise.transactions import in_transaction

import holdfast
from databases import Bank, only, protect, scratch
from support import ROOT, in_loop, until_async, waiting

pytestmark = only("psycopg-plain", "pymysql-plain")

CONFLICTS = {
    "postgresql": "DO $$ BEGIN RAISE serialization_failure; END $$",
    "mysql": "SIGNAL SQLSTATE '40001' SET MYSQL_ERRNO = 1213",
}


@pytest.fixture
def vault(bank):
    with scratch(bank) as vault:
        protect(vault)
        yield vault


@pytest.fixture
def load(monkeypatch, holdfast_store):
    def load(module, url):
        monkeypatch.setenv("DATABASE_URL", url)
        sys.modules.pop(module, None)
        return import_module(module)

    monkeypatch.syspath_prepend(ROOT / "bindings/python/examples")
    return load


def test_flask(vault, load, redis_url, monkeypatch):
    def order():
        key = next(keys)
        reply = shop.app.test_client().post("/accounts/1/orders", json={"cents": 5}, headers={"Idempotency-Key": key})
        return reply.json["balance"]

    monkeypatch.setenv("HOLDFAST_STORE", redis_url)
    shop, keys = load("with_flask", vault.url.replace(":", f"+{vault.driver}:", 1)), iter("abcabc")
    with closing(holdfast.default_store):
        assert sorted(concurrently(order, 6)) == [-15, -15, -10, -10, -5, -5] and vault.balance == -15
    with shop.app.app_context():
        shop.db.engine.dispose()


def test_peewee(vault, load):
    def work():
        with db.atomic():
            Account.update(balance=Account.balance - 1).execute()
        with suppress(KeyError), db.atomic():
            Account.update(balance=99).execute()
            raise KeyError
        db.execute_sql(statements.pop())

    recipe = load("with_peewee", vault.url)
    Account, statements = recipe.Account, ["SELECT 1", CONFLICTS[vault.dialect]]
    with closing(recipe.db) as db:
        for order in 1, 2, 1:
            recipe.charge(1, order, 5)
        with recipe.lent_connection() as connection:
            holdfast.lock("account:1").transaction(connection, retries=1)(work)()
        with pytest.raises(Account.DoesNotExist):
            recipe.charge(2, 3, 5)
        with pytest.raises(holdfast.TransactionError), db.atomic():
            recipe.charge(1, 3, 5)
        with pytest.raises(Exception, match="holdfast LK012"):
            work()
    assert vault.balance == -11


@in_loop
async def test_tortoise(vault, load, holdfast_store):
    async def work():
        async with in_transaction() as inner:
            await inner.execute_query("UPDATE account SET balance = balance - 1")
        with suppress(KeyError):
            async with in_transaction():
                await recipe.Account.all().update(balance=99)
                raise KeyError
        await recipe.Account.raw(statements.pop())

    async def lose_the_lock(*_):
        assert holdfast_store.break_lock("account:1")

    recipe = load("with_tortoise", vault.url)
    statements = ["SELECT * FROM account", CONFLICTS[vault.dialect]]
    await Tortoise.init(db_url=vault.url.replace("postgresql:", "asyncpg:"), modules={"bank": ["with_tortoise"]})
    try:
        async with holdfast.lock("account:1"):
            crowd = asyncio.gather(*(recipe.charge(1, order % 4, 5) for order in range(8)))
            await until_async(lambda: waiting(holdfast_store) == 8)  # the pool has 5 connections
            assert (await recipe.Account.get(pk=1)).balance == 0
        await crowd
        async with recipe.lent_connection() as connection:
            await holdfast.lock("account:1").transaction(connection, retries=1)(work)()
        with pytest.raises(holdfast.TransactionError):
            async with in_transaction():
                await recipe.charge(1, 9, 5)
        with pytest.raises(Exception, match="holdfast LK012"):
            await work()
        post_save(recipe.Account)(lose_the_lock)
        await recipe.charge(1, 10, 5)  # it commits, so it must not report the loss
    finally:
        await Tortoise.close_connections()
        EXECUTOR_CACHE.clear()  # it has statements in this server's dialect
    assert vault.balance == -26


def test_another_driver(vault, load, holdfast_store):
    def transaction(bank):
        return recipe.guarded_transaction(bank.db, bank.dialect, "account:1")

    def deposit():
        with vault.rival() as rival, transaction(rival):
            rival.run(f"UPDATE account SET balance = {rival.value('SELECT balance FROM account') + 1}")

    recipe = load("with_any_driver", vault.url)
    concurrently(deposit, 6)
    with pytest.raises(KeyError), transaction(vault):
        vault.deposit()
        raise KeyError
    with pytest.raises(Exception, match="holdfast LK012"):
        vault.deposit()
    vault.db.rollback()
    with pytest.raises(Exception, match="holdfast LK010"), transaction(vault):
        vault.deposit()
        vault.db.rollback()
    with transaction(vault):  # it commits, so it must not report the loss
        vault.deposit()
        holdfast_store.break_lock("account:1")
    assert vault.balance == 7


def test_another_driver_refuses_a_late_holder(vault, load, holdfast_store):
    def overtaken_cursor():
        holdfast_store.break_lock("account:1")
        with vault.rival() as rival, holdfast.Store() as other, other.lock("account:1").transaction(rival.db):
            rival.deposit()
        late.cursor = vault.db.cursor
        return late.cursor()

    recipe = load("with_any_driver", vault.url)
    late = SimpleNamespace(cursor=overtaken_cursor, rollback=vault.db.rollback)
    with pytest.raises(Exception, match="holdfast LK001"), recipe.guarded_transaction(late, vault.dialect, "account:1"):
        vault.deposit()
    assert vault.balance == 1


def test_an_orm_on_another_driver_flushes_inside_the_block(vault, load):
    recipe, models = load("with_any_driver", vault.url), automap_base()
    with closing(Bank(f"{vault.driver}-session", vault.url)) as orm:
        models.prepare(orm.engine, reflection_options={"only": ["account"]})
        with recipe.guarded_transaction(orm.db.connection().connection, vault.dialect, "account:1"):
            account = orm.db.get(models.classes.account, 1)
            account.balance += 5
            orm.db.flush()
            account.balance += 100
        with pytest.raises(Exception, match="holdfast LK012"):
            orm.db.commit()
    assert vault.balance == 5
