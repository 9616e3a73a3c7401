# SPDX-License-Identifier: MIT
"""Holds a lock around a guarded transaction."""

from collections.abc import AsyncIterator, Callable, Iterator, Sequence
from contextlib import AbstractContextManager, asynccontextmanager, contextmanager, nullcontext
from typing import Any, Self

from . import _claims, _join
from ._caller import Caller, runner
from ._errors import Error
from ._grants import Address, Grant, Journal
from ._guarded import guarded
from ._guards.transactions.scopes import Guarded
from ._guards.transactions.steps import Flow, refuse_open
from ._lock_base import LockBase, undo_entry
lazy from ._guards.support.shield import Shielded

Inner = Callable[[Flow, Any, Sequence[str]], AbstractContextManager[Any]]  # takes the held lock and its stamps


class TransactionalLock(LockBase):
    """Gives a transaction the grant that the caller has, or acquires one for it."""

    def _only(self, targets: Sequence[Address]) -> TransactionalLock:
        raise NotImplementedError

    def _begin(self, flow: Flow) -> AbstractContextManager[Any]:
        if not flow.database.is_idle(may_ask=False):
            refuse_open()
        return self._around_transaction(flow, Guarded, [])

    @asynccontextmanager
    async def _begin_async(self, flow: Flow) -> AsyncIterator[Any]:
        await flow.require_idle(may_ask=False)
        async with self._around_transaction_async(flow) as (lock, stamps), Shielded(Guarded(flow, lock, stamps)):
            yield lock

    @contextmanager
    def _around_transaction(self, flow: Flow, inner: Inner, stamps: list[str]) -> Iterator[Any]:
        """Acquire, unless the caller has a grant. Then enter `inner`, with these stamps and the grant's."""
        if flow.is_enclosed and (joined := _join.enclosing(self, flow)):
            lock, stamps, rest = joined
            with rest._around_transaction(flow, inner, stamps) if rest else inner(flow, lock, stamps) as value:
                yield value
            return
        held, committed = self._held_by(flow.caller.runner), False
        try:
            with nullcontext((self, held)) if held else _Entry(self, flow) as (lock, grant):
                flow.note_lock(lock, grant)
                with inner(flow, lock, stamps + [claim.stamp for claim in grant.claims]) as value:
                    yield value
                committed = True
        except Error as error:
            _claims.raise_unless_committed(error, committed, flow.meter)

    @asynccontextmanager
    async def _around_transaction_async(self, flow: Flow) -> AsyncIterator[tuple[Self, list[str]]]:
        """Like _around_transaction(). A task may outlast the block of the owner that started it, so it adds a level."""
        if flow.is_enclosed and (joined := _join.enclosing(self, flow)):
            if joined.rest:
                async with joined.rest._around_transaction_async(flow) as (lock, stamps):
                    yield lock, [*joined.stamps, *stamps]
            else:
                yield joined.lock, joined.stamps
            return
        if held := self._held_by(runner()):
            hold = _join.Hold(self)
            try:
                hold.extend(held)
                flow.note_lock(self, held)
                yield self, [claim.stamp for claim in held.claims]
            finally:
                await hold.release(awaited=True)
            return
        committed = False
        try:
            async with flow.keeping_alive() as keep_alive, _Entry(self, flow) as grant:
                await keep_alive.stop()
                flow.note_lock(self, grant)
                yield self, [claim.stamp for claim in grant.claims]
                committed = True
        except Error as error:
            _claims.raise_unless_committed(error, committed, flow.meter)


class _Entry:
    """The with statement of a transaction's lock. It waits at most for the rest of the call's limit."""

    def __init__(self, lock: LockBase, flow: Flow) -> None:
        self._lock, self._caller, self._wait_ms = lock, flow.caller, flow.limit_by(lock._wait_ms)
        self._keep_alive = flow.keeping_alive()

    def _undo(self, journal: Journal) -> None:
        undo_entry(self._lock, journal)

    def _finish(self, journal: Journal) -> None:
        if not journal:
            self._lock._close_block(self._block, journal)
        self._lock._force_leave(*journal[0])

    @guarded(_undo)
    def __enter__(self, journal: Journal) -> tuple[Any, Grant]:
        """If a pool's thread enters for other code, the transaction's generator is the owner, and not that thread."""
        caller = Caller() if self._caller.pooled else self._caller
        with self._keep_alive:
            grant = self._lock._acquire(caller, journal, self._wait_ms, pin=False)
        self._block, grant.logs_loss = journal[0][2], False
        if self._block:
            self._block.exits.append(None)  # no other exit may take it
        return self._lock._bind(grant) if caller.pooled else self._lock, grant

    @guarded(_finish)
    def __exit__(self, journal: Journal, kind: object, error: BaseException | None, traceback: object, /) -> None:
        self._lock._exit(self._lock._close_block(self._block, journal), error)

    async def __aenter__(self) -> Grant:
        grant = await self._lock._acquire_async(Caller().register(), self._wait_ms, pin=False)
        grant.logs_loss = False
        return grant

    async def __aexit__(self, *exception: Any) -> None:
        await self._lock.__aexit__(*exception)
