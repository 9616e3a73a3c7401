# SPDX-License-Identifier: MIT
"""A second connection to MySQL, for take-over. Each way to open one gives a function that returns a query's row."""

from __future__ import annotations

from collections.abc import AsyncIterator, Callable
from contextlib import ExitStack, asynccontextmanager, closing
from functools import partial
from typing import Any

from ..adapters import Call, database_of
from ..drivers.database import Database, first_row
from .watcher import Execute


@asynccontextmanager
async def of_framework(database: Database, call: Call) -> AsyncIterator[Execute]:
    stack = ExitStack()
    try:
        connection = await call(stack.enter_context, database.second_connection())
        yield partial(call, lambda sql: first_row(connection.cursor(), sql, ()))
    finally:
        await call(stack.close)


@asynccontextmanager
async def of_application(connect: Callable[[], Any], awaited: bool) -> AsyncIterator[Execute]:
    with closing(await connect() if awaited else connect()) as connection:
        database, call = database_of(connection, awaited)
        yield partial(call, database.execute)
        if awaited:
            await connection.ensure_closed()  # or the server would log an aborted connection
