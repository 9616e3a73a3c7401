# SPDX-License-Identifier: MIT
"""A lock reloads an object from the place that it has come from, or not at all."""

import uuid
from types import SimpleNamespace

import pytest
from shop_models import Wallet, shop_in
from sqlalchemy import select
from sqlalchemy.orm import Session, selectinload

import holdfast
from databases import only

pytestmark = only("psycopg-plain")
WALLET = select(Wallet).filter_by(id=1)


@pytest.fixture
def db(bank):
    with shop_in(bank) as engine, Session(engine, expire_on_commit=False) as session:
        yield session


@pytest.fixture
def tenant(bank, db):
    schema = f"tenant_{uuid.uuid4().hex}"
    bank.outside(
        f"CREATE SCHEMA {schema}",
        f"CREATE TABLE {schema}.shop_wallet AS SELECT 1 AS id, 5000 AS balance",
        f"CREATE TABLE {schema}.shop_line AS SELECT 7 AS id, 1 AS wallet_id, 9 AS cents, false AS paid",
    )
    return schema


@pytest.mark.parametrize("where", ["statement", "statement with a token", "call", "connection"])
def test_a_tenants_object_keeps_its_own_row(bank, db, tenant, name, where):
    options, query = {"schema_translate_map": {None: tenant}}, WALLET.options(selectinload(Wallet.lines))
    if where == "connection":
        db.connection(execution_options=options)
    elif "statement" in where:
        query = query.execution_options(**options, **({"identity_token": tenant} if "token" in where else {}))
    wallet = db.scalars(query, execution_options=options if where == "call" else {}).one()
    db.commit()
    holdfast.lock_in(db, name)
    assert (wallet.balance, [line.cents for line in wallet.lines]) == (5000, [9])
    bank.outside(
        f"UPDATE {tenant}.shop_wallet SET balance = 70", f"INSERT INTO {tenant}.shop_line VALUES(8, 1, 3, false)"
    )
    holdfast.lock_in(db, name)
    assert (wallet.balance, [line.cents for line in wallet.lines]) == (70, [9, 3])
    assert db.get(Wallet, 2).balance == 100


def test_an_object_does_not_follow_its_session_to_a_tenant(bank, db, tenant, name):
    wallet = db.get(Wallet, 1)
    db.commit()
    bank.outside("UPDATE shop_wallet SET balance = 70")
    db.connection(execution_options={"schema_translate_map": {None: tenant}})
    holdfast.lock_in(db, name)
    assert wallet.balance == 70


def test_a_collection_that_came_from_another_schema_than_its_object_is_refused(db, tenant, name):
    wallet = db.scalars(WALLET.execution_options(schema_translate_map={None: tenant})).one()
    lines = list(wallet.lines)
    with pytest.raises(holdfast.OutdatedObject, match=r"Wallet.lines .* lock_only"):
        holdfast.lock_in(db, name)
    assert wallet.lines == lines


def test_an_object_of_another_bind_is_refused_if_it_differs(bank, db, name):
    with shop_in(SimpleNamespace(dialect="sqlite", driver="sqlite3", url="other.db")) as other:
        wallet = db.scalars(WALLET, bind_arguments={"bind": other}).one()
        holdfast.lock_in(db, name)
        bank.outside("UPDATE shop_wallet SET balance = 70")
        with pytest.raises(holdfast.OutdatedObject, match=r"another bind.* lock_only"):
            holdfast.lock_in(db, name)
        assert wallet.balance == 100
        db.close()
