# SPDX-License-Identifier: MIT
"""Takes a lock and its permission on MySQL, with holdfast_enter or else with the statements of an older schema."""

from __future__ import annotations

from functools import partial

from ..adapters import Call
from ..drivers.database import Database
from ..refusals import is_missing_routine
from ..sql.mysql_tags import Tag
from ..sql.statements import statement
from . import known_routines


async def lock(database: Database, call: Call, tag: Tag, permits: bool, wait_ms: int) -> None:
    """Unless this `permits`, the tag needs to leave only if the client has written it."""

    async def attempt(name: str, *parameters: object) -> None:
        await call(database.attempt, statement("mysql", name, database.placeholder), parameters)

    if await known_routines.may_have_routines(database, call, "enter"):
        try:
            return await attempt("enter", tag.text if permits else "-", tag.digests, tag.stamps, wait_ms)
        except Exception as error:
            _fall_back(database, error)
    await tag.write(partial(call, database.execute_quietly))
    await attempt("lock", names_argument(tag.digests), wait_ms)
    if permits:
        await _read_uses(database, call, tag)


async def permit(database: Database, call: Call, tag: Tag) -> None:
    """Give a join its permission and its proof. Its guards have already locked the rows."""
    execute = partial(call, database.execute_quietly)
    if await known_routines.may_have_routines(database, call, "enter"):
        try:
            await execute(statement("mysql", "enter", "'{}'").format(tag.text, tag.digests, tag.stamps, 0))
            return
        except Exception as error:
            _fall_back(database, error)
    await tag.write(execute)
    await _read_uses(database, call, tag)


def names_argument(digests: str) -> str:
    return f"#holdfast-digests:{digests}"


def _fall_back(database: Database, error: Exception) -> None:
    if not is_missing_routine(error):
        raise error
    known_routines.note(database, "enter", has_routines=False)


async def _read_uses(database: Database, call: Call, tag: Tag) -> None:
    may_read = await known_routines.may_have_routines(database, call, "uses")
    if may_read and not await tag.read_uses(partial(call, database.execute_quietly)):
        known_routines.note(database, "uses", has_routines=False)
