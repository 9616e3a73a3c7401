# SPDX-License-Identifier: MIT
"""The statements around a block: those that open its guards and its mark, and those that close them.

A mark reads as done only after the close, which also proves that the block has not ended its transaction.
"""

import os
from abc import ABC, abstractmethod
from collections.abc import Sequence
from contextlib import suppress
from typing import NoReturn

from ..._errors import Done, Mismatch, TransactionError
from ..._result import Outcome
from ..drivers.database import Database, Row
from ..drivers.driver_state import DriverState
from ..refusals import is_missing_savepoint, is_too_large, refuse_early_end, text_of
from ..sql.mark import Mark
from ..sql.statements import to_bytes
from .steps import Discard, Flow

_OPEN_PREFIX = "#holdfast-open-"  # begins the request of a mark whose work has not finished
_MYSQL_DEPTH_MAX = 8  # of the scopes that holdfast_open can nest there
_RAISES, _HAS_NOT_READ = 1, 4  # flags of holdfast_begin's last argument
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
    async def close(self, stored: bytes = b"", is_last: bool = True) -> None:
        """If this `is_last`, only the commit follows."""

    async def forget(self) -> None:
        """Call this after the rollback to the block's savepoint, in a transaction that goes on."""
        return


class _SQLiteBracket(Bracket):
    """The client writes the open state itself. Its proof is a savepoint, which ends with the transaction."""

    async def open(self, stamps: Sequence[str]) -> None:
        await self._flow.guard(stamps)
        if self._mark:
            self.found = await self._write_mark(self._mark)
        await self._flow.execute("SAVEPOINT holdfast_work")

    async def close(self, stored: bytes = b"", is_last: bool = True) -> None:
        try:
            await self._flow.execute("RELEASE holdfast_work")
        except Exception as error:
            if is_missing_savepoint(error):
                refuse_early_end()
            raise
        if self._mark:
            await self._flow.execute(_SQLITE_RESTORE_REQUEST, self._mark.request, self._mark.key)
            await self._flow.run("complete", self._mark.key, stored, is_last=is_last)

    async def _write_mark(self, mark: Mark) -> bytes | None:
        """Any earlier mark has another request than this open one. If it expires before it is read, try again."""
        open_mark = mark._replace(request=_OPEN_PREFIX + self._nonce + mark.request)
        try:
            await self._flow.run("try_once", *open_mark)
        except Mismatch:
            found = await read_result(self._flow, mark)
            return await self._write_mark(mark) if found is None else found
        return None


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
        elif self._mark and self.found is None:
            await self._ask()
        self._is_open = self.found is None

    async def close(self, stored: bytes = b"", is_last: bool = True) -> None:
        self._is_open = False
        row = await self._flow.run("close", self._nonce, self._hex_key, stored.hex() or "-", is_last=is_last)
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
        values = self._nonce, ",".join(sorted(stamps)) or "-", self._hex_key, request or "-", keep_ms
        try:
            row: Row | None = await self._flow.run(routine, *values, *more)
        except Exception as error:
            if not (is_too_large(error) and await self._read_large_result()):
                raise
            return None
        return row

    async def _ask(self) -> None:
        row = await self._flow.run("answer")
        if not (row and row[0] is None and await self._read_large_result()):
            self._take(row)

    async def _read_large_result(self) -> bool:
        """If a stored result exceeds max_allowed_packet in hexadecimal, MySQL gives an error or no answer."""
        self.found = await read_result(self._flow, self._mark) if self._mark else None
        return self.found is not None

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

    holdfast_begin can also end the transaction of a silent holder. It rolls its own back for that, and the call then
    starts over. So inside the transaction of a test, the guards come first.
    """

    async def open(self, stamps: Sequence[str]) -> None:
        driver = self._flow.database.block_driver
        raises = driver.identity == self._flow.database.identity  # a framework's error hooks would report each repeat
        must_ask = self._mark is not None and not raises
        flags = _RAISES if raises else 0
        if self._flow.is_enclosed:
            await self._flow.guard(stamps)
        elif isinstance(self._flow.database, DriverState) and driver.autocommits():  # so this call has just sent BEGIN
            flags |= _HAS_NOT_READ
        driver.has_permission = True  # the reply may be lost
        try:
            await self._send_opening("begin", stamps, flags)
        except Done:
            must_ask = True
        except Exception as error:
            self._flow.report_take_over(text_of(error))
            raise
        self._drop_tags()
        if must_ask and self.found is None:
            await self._ask()
        driver.has_permission = self.found is None

    async def close(self, stored: bytes = b"", is_last: bool = True) -> None:
        leaves_witness = False  # the driver's statements and SQLAlchemy's hooks are watched up to the commit
        await self._flow.run("end", self._nonce, stored.hex() or "-", leaves_witness, is_last=is_last)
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
    if depth > _MYSQL_DEPTH_MAX:
        raise TransactionError(f"MySQL can nest at most {_MYSQL_DEPTH_MAX} blocks of Holdfast; nest fewer")
    return _ServerBracket


async def open_bracket(flow: Flow, stamps: Sequence[str], mark: Mark | None, is_own: bool) -> Bracket:
    """Guard the stamps and write the mark. `is_own` says that the block joins no transaction of the application."""
    bracket = _kind_of_bracket(flow.database, is_own)(flow, mark)
    await bracket.open(stamps)
    return bracket


async def lock_row(flow: Flow, stamps: Sequence[str], mark: Mark, is_own: bool) -> None:
    """Guard the stamps, and hold a mark's row until the transaction ends, whether or not the mark was there."""
    if flow.database.dialect != "sqlite":  # whose writer has the whole file
        bracket = await open_bracket(flow, stamps, mark, is_own)
        if bracket.found is None:
            await bracket.close(is_last=False)


async def undo_all(flow: Flow) -> None:
    """Roll the whole transaction back, for a block that has no savepoint. Later writes must not commit alone."""
    with suppress(Exception):  # a session whose flush has failed has rolled back by itself
        line = await flow.line()
        try:
            for sql in "ROLLBACK AND NO CHAIN NO RELEASE", "START TRANSACTION READ ONLY":
                await line.call(line.execute, sql)
        except Exception as error:
            await line.call(line.close, error)
        await flow.call(flow.database.note_undo)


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
        prefix = await flow.call(flow.database.key_prefix, mark.key)
        if (found := await read_result(flow, mark.under(prefix))) is not None:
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
