# SPDX-License-Identifier: MIT
"""A lock that joins an open transaction, and ends with it."""

from __future__ import annotations

from collections.abc import Coroutine, Iterable, Sequence
from typing import Any, NamedTuple, Protocol

from . import _aio, _claims
from ._caller import Caller, current_job, runner
from ._errors import Busy, BusyDeadlock, Error
from ._grants import Address, Grant
from ._guards.flow import Flow
from ._guards.waits import DEFAULT_WAIT_MS, waits_of
from ._options import FOREVER, Seconds, timeout_ms


class Joinable(Protocol):
    """What a join needs of a lock."""

    _targets: Sequence[Address]
    _wait_ms: int

    @property
    def name(self) -> str: ...
    def _only(self, targets: Sequence[Address]) -> Joinable: ...
    def _own(self, current: object) -> Grant | None: ...
    def _held_by(self, current: object) -> Grant | None: ...
    def _acquire_joining(self, caller: Caller, wait_ms: int) -> Grant: ...
    async def _acquire_async(self, caller: Caller, wait_ms: int, pin: bool, joining: bool) -> Grant: ...
    def _exit(self, grant: Grant, error: None) -> None: ...
    async def _exit_async(self, grant: Grant, error: None) -> None: ...


class Joined(NamedTuple):
    """The part of a lock that a transaction holds already, and a lock on its other names. Either may be None."""

    lock: Any
    stamps: list[str]
    rest: Any


class Hold:
    """One level of a grant, which a transaction owns."""

    def __init__(self, lock: Joinable, grant: Grant, is_loan: bool = False) -> None:
        self.lock = lock
        self._grant = grant
        self.stamps: dict[object, str] = {}
        self._is_loan = is_loan
        self._count(1)

    def _count(self, step: int) -> None:
        self._grant.joins += step
        self._grant.loans += step * self._is_loan
        for part in () if self._is_loan else self._grant.parts:
            part.joins += step

    @classmethod
    def extend(cls, lock: Joinable, grant: Grant) -> Hold:
        """Add a level, so that the owner's release does not come before the commit."""
        grant.depth += 1
        return cls(lock, grant, is_loan=lock._own(runner()) is not grant)

    def note_stamps(self) -> None:
        self.stamps = {_key(target): claim.stamp for target, claim in zip(self._grant.targets, self._grant.claims)}

    async def release(self, awaited: bool) -> None:
        """The transaction's own outcome stands, so a loss is only logged."""
        self._count(-1)
        try:
            if awaited:
                await self.lock._exit_async(self._grant, None)
            else:
                self.lock._exit(self._grant, None)
        except Error as error:
            _claims.log.warning("at the end of a transaction: %s", error)


def start(
    lock: Joinable, db: Any, refresh: Iterable[object], timeout: Seconds | None, within: Seconds | None, awaited: bool
) -> Coroutine[Any, Any, Any]:
    """This is a plain function, so that it sees the calling task."""
    caller = Caller().register()
    flow = Flow(caller, db, refresh, waits_of(timeout, within, DEFAULT_WAIT_MS), awaited)
    wait_ms = timeout_ms(timeout, DEFAULT_WAIT_MS if lock._wait_ms == FOREVER and within is None else lock._wait_ms)
    return _join(lock, flow, caller, wait_ms, awaited)


def _key(target: Address) -> object:
    connection, spec = target
    return connection.resolve(), spec.name


def _split(lock: Joinable, held: dict[object, Hold]) -> Joined:
    stamps = [hold.stamps[key] for key, hold in held.items()]
    missing = [target for target in lock._targets if _key(target) not in held]
    first = held.get(_key(lock._targets[0]))
    return Joined(first and first.lock, stamps, lock._only(missing) if missing else None)


def enclosing(lock: Joinable, flow: Flow) -> Joined | None:
    """A test's transaction keeps its joins past the session's commit, so transaction() must not wait for them."""
    held = flow.holds(map(_key, lock._targets))
    return _split(lock, held) if held else None


async def _join(lock: Joinable, flow: Flow, caller: Caller, wait_ms: int, awaited: bool) -> Any:
    """A name that the transaction has joined is only guarded again, since a savepoint may have undone its guard."""
    try:
        await flow.call(flow.database.begin_join, flow.is_strict)
        held = flow.holds(map(_key, lock._targets))
        joined, stamps, rest = _split(lock, held) if held else (None, [], lock)
        if rest:
            flow.database.refuse_changes()
        new = await _hold(rest, caller, flow.limit(wait_ms), awaited) if rest else None
    except GeneratorExit:
        raise  # a coroutine that is being collected cannot await
    except BaseException:
        await flow.cancel_join()
        raise
    guarding = _guard(flow, lock, stamps, new, awaited)
    if awaited:
        from ._guards.shield import ENTRY_PATIENCE, finish

        await finish(guarding, ENTRY_PATIENCE)
    else:
        await guarding
    return new.lock if new else joined


async def _guard(flow: Flow, lock: Joinable, stamps: list[str], new: Hold | None, awaited: bool) -> None:
    try:
        if new:
            new.note_stamps()
        await flow.join(lock, stamps, new)
    except BaseException:
        if new:
            await new.release(awaited)
        raise


async def _hold(lock: Joinable, caller: Caller, wait_ms: int, awaited: bool) -> Hold:
    if grant := lock._held_by(caller.runner):
        return Hold.extend(lock, grant)
    try:
        if awaited:
            _aio.require_loop()
            return Hold(lock, await lock._acquire_async(caller, wait_ms, pin=True, joining=True))
        job, grant = current_job(), lock._acquire_joining(caller, wait_ms)
    except BusyDeadlock:
        raise
    except Busy as busy:
        busy.args = (f"{busy}; its holder may be this caller, or wait for a row or a lock that this transaction has",)
        raise
    for each in grant, *grant.parts:
        each.job = job
    return Hold(lock, grant)
