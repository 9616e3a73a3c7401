# SPDX-License-Identifier: MIT
"""Each async way into each database."""

from contextlib import asynccontextmanager

import aiomysql
import aiosqlite
import asyncmy
import asyncpg
import psycopg
import pytest
import sqlalchemy
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine

from databases import login

BLOCKING = {"asyncpg": "psycopg", "psycopg": "psycopg", "aiomysql": "pymysql", "asyncmy": "pymysql"}
BLOCKING["aiosqlite"] = "sqlite3"
WAYS = [f"{driver}-{layer}" for driver in BLOCKING for layer in ("plain", "session", "core")]
DEPOSIT = "UPDATE account SET balance = balance + 1"


def through(*parts):
    ways = [way for way in WAYS if any(part in way for part in parts)]
    pairs = [(BLOCKING[way.split("-")[0]] + "-plain", way) for way in ways]
    return pytest.mark.parametrize(("bank", "way"), pairs, indirect=["bank"], ids=ways)


async def connect(driver, url):
    if driver in ("aiomysql", "asyncmy"):
        given = login(url)
        return await (aiomysql if driver == "aiomysql" else asyncmy).connect(db=given.pop("database"), **given)
    return await {"asyncpg": asyncpg, "psycopg": psycopg.AsyncConnection, "aiosqlite": aiosqlite}[driver].connect(url)


@asynccontextmanager
async def opened(bank, way):
    driver, layer = way.split("-")
    if layer == "plain":
        db = await connect(driver, bank.url)
        try:
            yield db
        finally:
            await getattr(db, "ensure_closed", db.close)()
        return
    location = f"///{bank.url}" if driver == "aiosqlite" else bank.url.partition(":")[2]
    engine = create_async_engine(f"{bank.dialect}+{driver}:{location}", poolclass=sqlalchemy.NullPool)
    async with engine.connect() if layer == "core" else AsyncSession(engine, expire_on_commit=False) as db:
        yield db


async def run(db, sql):
    if hasattr(db, "run_sync"):
        await db.execute(sqlalchemy.text(sql))
    elif hasattr(db, "execute"):
        await db.execute(sql)
    else:
        async with db.cursor() as cursor:
            await cursor.execute(sql)


@asynccontextmanager
async def begun(db):
    """The application's own transaction."""
    if hasattr(db, "run_sync") or hasattr(db, "transaction"):
        async with db.begin() if hasattr(db, "run_sync") else db.transaction():
            yield
        return
    if hasattr(db, "autocommit"):
        await db.autocommit(True)
    else:
        await db._execute(setattr, db._conn, "isolation_level", None)  # only its own thread may set this
    await run(db, "BEGIN")
    try:
        yield
    except BaseException:
        await db.rollback()
        raise
    await db.commit()
