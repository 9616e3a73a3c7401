# SPDX-License-Identifier: MIT
"""The statements around a block: those that open its guards and its mark, and those that close them.

A mark reads as done only after the close, which also proves that the block has not ended its transaction.
"""

from __future__ import annotations

import os
from abc import ABC, abstractmethod
from collections.abc import Sequence
from contextlib import suppress
from typing import NoReturn

from ..._errors import Done, Mismatch, TransactionError
from ..._result import Outcome
from ..drivers.database import Database, Row
from ..refusals import is_missing_savepoint, refuse_early_end, text_of
from ..sql.mark import Mark
from ..sql.statements import to_bytes
from .steps import Discard, Flow

_OPEN_PREFIX = "#holdfast-open-"  # begins the request of a mark whose work has not finished
_MYSQL_DEPTH_MAX = 8  # of the scopes that holdfast_open can nest there
_SQLITE_RESTORE_REQUEST = "UPDATE holdfast_done SET request = ? WHERE name = ?"


class Bracket(ABC):
    """Opens and closes one block."""

    found: bytes | None = None  # the result of earlier work. If there is one, the block must be rolled back

    def __init__(self, flow: Flow, mark: Mark | None) -> None:
        self._flow, self._mark = flow, mark
        self._nonce = os.urandom(16).hex()

    @abstractmethod
    async def open(self, stamps: Sequence[str]) -> None: ...

    @abstractmethod
    async def close(self, stored: bytes = b"") -> None: ...

    async def forget(self) -> None:
        """Call this after the rollback to the block's savepoint, in a transaction that goes on."""
        return


class _PlainBracket(Bracket):
    """It sends each guard and the mark by itself, and cannot tell an unfinished mark from a finished one.

    MySQL uses it for a block that is nested too deeply for holdfast_open. The outer blocks then have the proof.
    """

    async def open(self, stamps: Sequence[str]) -> None:
        await self._flow.guard(stamps)
        if self._mark:
            self.found = await self._write_mark(self._mark)

    async def close(self, stored: bytes = b"") -> None:
        if self._mark:
            await self._flow.run("complete", self._mark.key, stored)

    async def _write_mark(self, mark: Mark) -> bytes | None:
        if self._flow.is_bounded:
            return await try_once(self._flow, mark)
        await self._flow.run("once", *mark)
        return None


class _SQLiteBracket(_PlainBracket):
    """The client writes the open state itself. Its proof is a savepoint, which ends with the transaction."""

    async def open(self, stamps: Sequence[str]) -> None:
        await super().open(stamps)
        await self._flow.execute("SAVEPOINT holdfast_work")

    async def close(self, stored: bytes = b"") -> None:
        try:
            await self._flow.execute("RELEASE holdfast_work")
        except Exception as error:
            if is_missing_savepoint(error):
                refuse_early_end()
            raise
        if self._mark:
            await self._flow.execute(_SQLITE_RESTORE_REQUEST, self._mark.request, self._mark.key)
        await super().close(stored)

    async def _write_mark(self, mark: Mark) -> bytes | None:
        """Any earlier mark has another request than this open one. If it expires before it is read, try again."""
        open_mark = mark._replace(request=_OPEN_PREFIX + self._nonce + mark.request)
        try:
            return await super()._write_mark(open_mark)
        except Mismatch:
            if not self._flow.is_bounded:  # that routine has rolled the transaction back
                raise Done from None
        found = await read_result(self._flow, mark)
        return await self._write_mark(mark) if found is None else found


class _ServerBracket(Bracket):
    """holdfast_open and holdfast_close hold the rules."""

    _is_open = False

    @property
    def _hex_key(self) -> str:
        return self._mark.key.encode().hex() if self._mark else "-"

    async def open(self, stamps: Sequence[str]) -> None:
        row = await self._send_opening("open", stamps)
        if self._flow.database.dialect != "mysql":
            self._take(row)
        elif self._mark:
            self._take(await self._flow.run("answer"))
        self._is_open = self.found is None

    async def close(self, stored: bytes = b"") -> None:
        self._is_open = False
        row = await self._flow.run("close", self._nonce, self._hex_key, stored.hex() or "-")
        if self._flow.database.dialect != "mysql" and self._state_in(row) != "closed":
            _refuse_answer(row)

    async def forget(self) -> None:
        """MySQL lists the scopes in a variable, which no rollback resets. An outer block could not close.

        holdfast_undo needs its own savepoint, which SQLAlchemy has already undone after a failed flush.
        """
        if self._is_open and self._flow.database.dialect == "mysql":
            self._is_open = False
            with suppress(Exception):  # the transaction or the connection is lost, and an outer block fails anyway
                await self._flow.run("forget")

    async def _send_opening(self, routine: str, stamps: Sequence[str], *more: object) -> Row | None:
        request, keep_ms = (self._mark.request, self._mark.keep_ms) if self._mark else ("", 1)
        self._flow.note_own_joins(stamps)
        row: Row | None = await self._flow.run(
            routine, self._nonce, ",".join(sorted(stamps)) or "-", self._hex_key, request or "-", keep_ms, *more
        )
        return row

    def _state_in(self, row: Row | None) -> str:
        answer = to_bytes(row[0]).decode(errors="replace") if row else ""
        prefix = f"hf1:{self._nonce}:"
        if not answer.startswith(prefix):
            _refuse_answer(row)
        return answer.removeprefix(prefix)

    def _take(self, row: Row | None) -> None:
        state = self._state_in(row)
        if state == "bare":
            self.found = b""
        elif state.startswith("done:"):
            self.found = bytes.fromhex(state.removeprefix("done:"))
        elif self._mark and state == "mismatch":
            raise _mismatch(self._mark)
        elif self._mark and state == "unfinished":
            raise _unfinished(self._mark)
        elif state != "run":
            _refuse_answer(row)


class _OwnMySQLBracket(_ServerBracket):
    """From holdfast_begin to holdfast_end, the connection may write to protected tables.

    A block that does not reach the close leaves that permission to its driver, which revokes it before the rollback.

    holdfast_begin_v2 can also end the transaction of a silent holder. It rolls its own back for that, and the call then
    starts over. So it does not suit a block inside the transaction of a test.
    """

    async def open(self, stamps: Sequence[str]) -> None:
        driver = self._flow.database.block_driver
        raises = driver.identity == self._flow.database.identity  # a framework's error hooks would report each repeat
        must_ask = self._mark is not None and not raises
        routine = "begin_v2" if stamps and not self._flow.is_enclosed else "begin"
        driver.has_permission = True  # the reply may be lost
        try:
            await self._send_opening(routine, stamps, raises)
        except Done:
            must_ask = True
        except Exception as error:
            self._flow.report_take_over(text_of(error))
            raise
        self._drop_tags()
        if must_ask:
            self._take(await self._flow.run("answer"))
        driver.has_permission = self.found is None

    async def close(self, stored: bytes = b"") -> None:
        leaves_witness = False  # the driver's statements and SQLAlchemy's hooks are watched up to the commit
        await self._flow.run("end", self._nonce, stored.hex() or "-", leaves_witness)
        self._flow.database.block_driver.has_permission = False
        self._drop_tags()

    def _drop_tags(self) -> None:
        """Both routines overwrite the permissions of transaction locks and joins."""
        if (joins := self._flow.database.joins()) and joins.permission:
            joins.permission.drop_tags()


def _kind_of_bracket(database: Database, is_own: bool) -> type[Bracket]:
    if database.dialect != "mysql":
        return _SQLiteBracket if database.dialect == "sqlite" else _ServerBracket
    depth = database.block_driver.depth
    if is_own and depth == 1:
        return _OwnMySQLBracket
    return _ServerBracket if depth <= _MYSQL_DEPTH_MAX else _PlainBracket


async def open_bracket(flow: Flow, stamps: Sequence[str], mark: Mark | None, is_own: bool) -> Bracket:
    """Guard the stamps and write the mark. `is_own` says that the block joins no transaction of the application."""
    bracket = _kind_of_bracket(flow.database, is_own)(flow, mark)
    await bracket.open(stamps)
    return bracket


async def try_once(flow: Flow, mark: Mark) -> bytes | None:
    """Write a mark that needs no close, or return the result of the earlier work."""
    try:
        row = await flow.run("try_once", *mark)
    except Done:  # SQLite has no answer, and the mark may expire before the query
        found = await read_result(flow, mark)
        return await try_once(flow, mark) if found is None else found
    if flow.database.dialect == "sqlite":
        return None
    state = to_bytes(row[0]) if row else None
    if state == b"mismatch":
        raise _mismatch(mark)
    if row is None or state not in (b"run", b"done"):
        _refuse_answer(row)
    return to_bytes(row[1]) if state == b"done" else None


async def read_result(flow: Flow, mark: Mark) -> bytes | None:
    """Return the result of the earlier work, or None if there is no mark."""
    row = await flow.run("mark", mark.key)
    if row is None:
        return None
    request = to_bytes(row[0]).decode(errors="replace")
    if request.startswith(_OPEN_PREFIX):
        raise _unfinished(mark)
    if request != mark.request:
        raise _mismatch(mark)
    return to_bytes(row[1])


async def find_row(flow: Flow, job: Outcome, mark: Mark) -> bool:
    """Return whether the work has committed, and tell the job. This takes a transaction of its own."""

    async def read() -> None:
        if (found := await read_result(flow, mark)) is not None:
            job._found_done(found)

    await flow.begin_reading(job, read)
    await flow.end(Discard())
    return job.done


def _mismatch(mark: Mark) -> Mismatch:
    return Mismatch(f"{mark.key!r} was done for another request; use a new name")


def _unfinished(mark: Mark) -> TransactionError:
    return TransactionError(
        f"the work of {mark.key!r} has not finished: an earlier caller committed a part of it, or this call is inside "
        "it. Check the data, and then delete this key's row from holdfast_done"
    )


def _refuse_answer(row: Row | None) -> NoReturn:
    raise TransactionError(
        f"the database gave Holdfast the unknown answer {row!r:.80}; leave any pipeline before this call, and check "
        "what changes the connection's rows"
    )
