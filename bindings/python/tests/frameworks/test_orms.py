# SPDX-License-Identifier: MIT
"""The recipes of docs/guide/frameworks.md for Flask, peewee and Tortoise, on a protected table."""

import asyncio
import sys
from contextlib import closing, suppress
from importlib import import_module

import pytest
from servers import write_recipes
from tortoise import Tortoise
from tortoise.backends.base.executor import EXECUTOR_CACHE
from tortoise.transactions import in_transaction

import holdfast
from databases import only, protect, scratch
from support import in_loop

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
def load(monkeypatch, tmp_path, local):
    def load(module, url):
        monkeypatch.setenv("DATABASE_URL", url)
        sys.modules.pop(module, None)
        return import_module(module)

    write_recipes()
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.setattr(holdfast, "default_store", local)
    return load


def test_flask(vault, load):
    shop = load("shop", vault.url.replace(":", f"+{vault.driver}:", 1))
    for _ in range(2):
        reply = shop.app.test_client().post("/accounts/1/orders", json={"cents": 5}, headers={"Idempotency-Key": "a"})
        assert reply.json == {"balance": -5} and vault.balance == -5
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
async def test_tortoise(vault, load):
    async def work():
        async with in_transaction() as inner:
            await inner.execute_query("UPDATE account SET balance = balance - 1")
        with suppress(KeyError):
            async with in_transaction():
                await recipe.Account.all().update(balance=99)
                raise KeyError
        await recipe.Account.raw(statements.pop())

    recipe = load("with_tortoise", vault.url)
    statements = ["SELECT * FROM account", CONFLICTS[vault.dialect]]
    await Tortoise.init(db_url=vault.url.replace("postgresql:", "asyncpg:"), modules={"bank": ["with_tortoise"]})
    try:
        await asyncio.gather(*(recipe.charge(1, order % 4, 5) for order in range(8)))
        async with recipe.lent_connection() as connection:
            await holdfast.lock("account:1").transaction(connection, retries=1)(work)()
        with pytest.raises(holdfast.TransactionError):
            async with in_transaction():
                await recipe.charge(1, 9, 5)
        with pytest.raises(Exception, match="holdfast LK012"):
            await work()
    finally:
        await Tortoise.close_connections()
        EXECUTOR_CACHE.clear()  # it has statements in this server's dialect
    assert vault.balance == -21
