# SPDX-License-Identifier: MIT
"""A lock that belongs to its transaction."""

import logging
import sys
from collections.abc import Callable, Coroutine, Generator, Iterable, Sequence
from contextlib import AbstractContextManager, suppress
from opcode import opmap
from types import FrameType
from typing import Any
lazy import asyncio

from . import _aio
from ._caller import Caller
from ._errors import InvalidArgument, TransactionError
from ._guarded import guarded
from ._guards.adapters import is_async
from ._guards.support.blocking import complete
from ._guards.transactions.lock_in import Locking
from ._guards.transactions.steps import Flow
from ._guards.transactions.waits import limit_of
from ._metrics.process import this_process
from ._options import Name, Seconds, encode_name, unreserved
lazy from ._guards.support.shield import ENTRY_PATIENCE, EXIT_PATIENCE, finish

_NAME_MAX = 1024
_ENTERS = opmap["COPY"], opmap["LOAD_SPECIAL"]  # what a with statement runs after its expression

log = logging.getLogger("holdfast")


def lock_in(
    db: Any,
    *names: Name,
    shared: Iterable[Name] = (),
    refresh: Iterable[object] = (),
    within: Seconds | None = None,
    connect: Callable[[], Any] | None = None,
    lock_only: bool = False,
) -> AbstractContextManager[None]:
    """Lock these names in your database, until the open transaction ends.

        with transaction.atomic():
            holdfast.lock_in(connection, "account:7", "account:8", refresh=[a, b], within=10)

    The call needs the schema of `install_guards()`, but no store. A transaction may lock a name again. Only the reads
    after the call are protected. If you roll back to a savepoint from before the call, call it again.

    With a bare driver, write `with holdfast.lock_in(db, name):` around the work, and commit after the block. Holdfast
    cannot see the end of that driver's transaction, so the end of the block proves that the lock was kept, and a
    protected table of MySQL accepts writes only inside the block. A commit or rollback inside it is an error. The call
    itself takes the lock, and the end of the block does not release it.

    With Django and SQLAlchemy, the with statement is optional. After a rollback inside its block, each write and the
    end of the block raise. After a commit inside it, you can read, but a write raises unless you have locked again.

    Args:
        db: A connection of Django inside `atomic()`, a Session or Connection of SQLAlchemy, or a driver's connection.
            With SQLAlchemy, and with a driver that has autocommit off, the call may begin the transaction. If a Session
            has only `binds`, pass `session.connection(bind_arguments={"mapper": Account})`, which takes no `refresh`.
        names: One or more names. Pass them in one call, which takes them in the same order for all callers.
        shared: Names to lock shared, as a reader. Readers exclude only the exclusive holders of a name, and get no
            permission to write to a protected table. A name that is also in `names` is exclusive. `names` may be empty.
        refresh: Objects from before the lock, as for `Lock.transaction()`. With Django, the reload raises
            TransactionError if it would discard a change that was made under this lock. A Session keeps its unflushed
            changes, so you can change one object and then lock the next, or lock inside a `before_flush` hook.
        within: The longest wait for all names together. Without a finite one, it is 10 s. MySQL rounds it up to whole
            seconds.
        connect: A function that opens a new connection of a bare driver to the same server, for take-over on MySQL.
            That looks for a silent holder at the end of `within`. If it ends one, the call waits once more. Holdfast
            calls the function in another thread, waits at most 1.5 s for the look, and closes the connection.
            Without it, Holdfast looks on the call's own connection: at once if the call has begun the transaction,
            and otherwise after the transaction, so that the next call passes. It cannot do the latter in a transaction
            that your code has begun on a bare driver.
        lock_only: If true, the call treats your ORM as an advisory lock would: it reloads only the objects in
            `refresh`, and checks no save, cache, replica or second database. The proof of the lock stays.

    Raises:
        Busy: A name was not free in time. The transaction can go on without the locked work.
        SerializationFailure: The server has found a deadlock, or the transaction's snapshot has missed a holder. Roll
            the transaction back, and repeat all of it. A call that has itself begun the transaction starts over
            instead.
        TransactionError: The message names a mistake, such as a missing transaction or schema. The end of the block
            raises it if the lock was lost.
        InvalidArgument: There is no name, or a name is not valid.
    """
    if is_async(db):
        raise TypeError(f"this {type(db).__name__} is async; write await holdfast.lock_in_async(...)")
    block = _Block(_prepare(db, names, shared, refresh, within, connect, lock_only, awaited=False))
    try:
        block.lock(_goes_to_with(sys._getframe().f_back))
    except BaseException:
        _leave(block, None)
        raise
    return block


def lock_in_async(
    db: Any,
    *names: Name,
    shared: Iterable[Name] = (),
    refresh: Iterable[object] = (),
    within: Seconds | None = None,
    connect: Callable[[], Any] | None = None,
    lock_only: bool = False,
) -> _Pending:
    """Like `lock_in()`, for asyncio, with the same `names`, `shared`, `refresh`, `within` and `lock_only`.

    Use it with await or async with. If you forget that, Holdfast logs an error and cancels the task, which has no lock.
    `db` is an AsyncSession or AsyncConnection of SQLAlchemy, or an async driver's connection. The result of `connect`
    is awaited.
    """
    _aio.require_loop()
    return _Pending(_prepare(db, names, shared, refresh, within, connect, lock_only, awaited=True))


def _prepare(
    db: Any,
    names: Sequence[Name],
    shared: Iterable[Name],
    refresh: Iterable[object],
    within: Seconds | None,
    connect: Callable[[], Any] | None,
    lock_only: bool,
    awaited: bool,
) -> Locking:
    if isinstance(shared, (str, bytes)) or not isinstance(shared, Iterable):
        raise TypeError(f"shared= takes a list of names, not {type(shared).__name__}; write shared=[name]")
    shared_names = [_checked(name) for name in shared]
    if not names and not shared_names:
        raise InvalidArgument("lock_in() needs at least one name, after the connection")
    if connect is not None and not callable(connect):
        raise TypeError(f"connect= takes a function that opens a connection, not {type(connect).__name__}")
    flow = Flow(Caller(), this_process().without_store, db, refresh, limit_of(None, within), awaited, lock_only)
    return Locking(flow, [_checked(name) for name in names], shared_names, connect)


def _checked(name: Name) -> bytes:
    encoded = encode_name(name)
    if not 1 <= len(encoded) <= _NAME_MAX:
        raise InvalidArgument(f"a lock needs a name of 1 to {_NAME_MAX} bytes, this one has {len(encoded)}")
    if b"\0" in encoded:
        raise InvalidArgument("a name may not contain a NUL byte")
    return unreserved(encoded)


def _goes_to_with(frame: FrameType | None) -> bool:
    """Return whether this frame passes the result of its current call straight to a with statement.

    One request can then lock and open the block. Any other call must leave no permission, so its block locks again.
    """
    while frame:
        code = frame.f_code.co_code
        following = tuple(op for op in code[frame.f_lasti + 2 : frame.f_lasti + 32 : 2] if op)  # 0 is an inline cache
        if following[:1] != (opmap["RETURN_VALUE"],):
            return following[:2] == _ENTERS
        frame = frame.f_back
    return False


def _refuse_reuse(is_used: bool) -> None:
    if is_used:
        raise TransactionError("the result of lock_in() was used before; make a new call for each block")


def _leave(block: _Block, _journal: object) -> None:
    complete(block.locking.leave())


class _Block:
    """The optional with statement. Unless it follows the call at once, the call's transaction may have ended."""

    def __init__(self, locking: Locking) -> None:
        self.locking, self._is_open, self._is_used = locking, False, False

    def lock(self, for_block: bool) -> None:
        complete(self.locking.take(for_block))
        self._is_open = for_block

    @guarded(_leave)
    def __enter__(self, _journal: list[object]) -> None:
        _refuse_reuse(self._is_used)
        self._is_used = True
        if not self._is_open:
            self.lock(for_block=True)

    @guarded(_leave)
    def __exit__(self, _journal: list[object], kind: object, error: object, traceback: object, /) -> None:
        complete(self.locking.leave(has_succeeded=kind is None))


class _Pending(Coroutine[Any, Any, None]):
    """A coroutine that also works with async with, and that stops its caller if it is dropped unused."""

    def __init__(self, locking: Locking) -> None:
        self._locking, self._is_used = locking, False
        self._task = asyncio.current_task()
        self._coroutine: Coroutine[Any, Any, None] | None = None

    def _start(self, for_block: bool) -> Coroutine[Any, Any, None]:
        _refuse_reuse(self._is_used)
        self._is_used = True
        return self._take(for_block)

    async def _take(self, for_block: bool) -> None:
        try:
            await finish(self._locking.take(for_block), ENTRY_PATIENCE)
        except GeneratorExit:
            raise  # a coroutine that is being collected cannot await
        except BaseException as error:
            await self.__aexit__(type(error))
            raise

    def _started(self) -> Coroutine[Any, Any, None]:
        self._coroutine = self._coroutine or self._start(for_block=False)
        return self._coroutine

    def __await__(self) -> Generator[Any, Any]:
        return self._started().__await__()

    def send(self, value: object) -> Any:
        return self._started().send(value)

    def throw(self, *exception: Any) -> Any:
        return self._started().throw(*exception)

    def close(self) -> None:
        self._started().close()

    async def __aenter__(self) -> None:
        await self._start(for_block=True)

    async def __aexit__(self, kind: object, *_: object) -> None:
        leaving = self._locking.leave(has_succeeded=kind is None)
        await (finish(leaving, EXIT_PATIENCE) if self._locking.may_send_at_end else leaving)

    def __del__(self) -> None:
        if self._is_used:
            return
        text = f"lock_in_async() of {self._locking.name!r} was never awaited, so it has locked nothing; write await"
        log.error("%s", text)
        with suppress(RuntimeError):  # this thread has no event loop
            if self._task and self._task is asyncio.current_task():
                self._task.cancel(text)
