# SPDX-License-Identifier: MIT
"""A lock that joins an open transaction, and ends with it."""

from collections.abc import Coroutine, Iterable, Sequence
from typing import Any, NamedTuple, Protocol

from . import _aio
from ._caller import Caller, current_job, runner
from ._errors import Busy, BusyDeadlock, Error
from ._grants import Address, Grant, Journal
from ._guards.transactions.outcomes import count_refusal
from ._guards.transactions.steps import Flow
from ._guards.transactions.waits import DEFAULT_WAIT_MS, limit_of
from ._metrics.meter import Meter
from ._options import FOREVER, Seconds, timeout_ms
lazy from ._guards.support.shield import ENTRY_PATIENCE, finish


class Joinable(Protocol):
    """What a join needs of a lock."""

    _targets: Sequence[Address]
    _wait_ms: int
    _lock_only: bool

    @property
    def name(self) -> str: ...
    def _meter(self) -> Meter: ...
    def _only(self, targets: Sequence[Address]) -> Joinable: ...
    def _own(self, current: object) -> Grant | None: ...
    def _held_by(self, current: object) -> Grant | None: ...
    def _acquire(self, caller: Caller, journal: Journal, wait_ms: int, pin: bool, joining: bool) -> Grant: ...
    async def _acquire_async(self, caller: Caller, wait_ms: int, pin: bool, joining: bool) -> Grant: ...
    def _force_leave(self, grant: Grant | None, depth: int, block: None) -> None: ...
    def _exit(self, grant: Grant, error: None) -> None: ...
    async def _exit_async(self, grant: Grant, error: None) -> None: ...


class Joined(NamedTuple):
    """The part of a lock that a transaction holds already, and a lock on its other names. Either may be None."""

    lock: Any
    stamps: list[str]
    rest: Any


class Hold:
    """One level of a grant, which a transaction owns.

    A signal handler may raise at any call. So a hold exists before it takes its level, and notes each step first.
    """

    def __init__(self, lock: Joinable) -> None:
        self.lock = lock
        self.stamps: dict[object, str] = {}
        self._grant: Grant | None = None  # once the level is taken and counted
        self._is_loan = False
        self._journal: Journal = []  # the level that is being entered or left

    def _count(self, grant: Grant, step: int) -> None:
        grant.joins += step
        grant.loans += step * self._is_loan
        for part in () if self._is_loan else grant.parts:
            part.joins += step

    def _keep(self, grant: Grant) -> None:
        self._count(grant, 1)
        self._grant, self._journal = grant, []

    def extend(self, grant: Grant) -> None:
        """Add a level, so that the owner's release does not come before the commit."""
        self._is_loan = self.lock._own(runner()) is not grant
        self._journal = [(grant, grant.depth + 1, None)]
        grant.depth += 1
        self._keep(grant)

    def acquire(self, caller: Caller, wait_ms: int) -> None:
        job = current_job()
        grant = self.lock._acquire(caller, self._journal, wait_ms, pin=True, joining=True)
        for each in grant, *grant.parts:
            each.job = job
        self._keep(grant)

    async def acquire_async(self, caller: Caller, wait_ms: int) -> None:
        _aio.require_loop()
        grant = await self.lock._acquire_async(caller, wait_ms, pin=True, joining=True)
        self._journal = [(grant, grant.depth, None)]
        self._keep(grant)

    def note_stamps(self) -> None:
        if grant := self._grant:
            self.stamps = _stamps_of(grant)

    async def release(self, awaited: bool) -> None:
        """Give the level up, however far an interrupted call has got."""
        self.stamps = {}
        if grant := self._grant:
            self._count(grant, -1)
            self._grant, self._journal = None, [(grant, grant.depth, None)]
            await self._leave(grant, awaited)
        elif self._journal:
            grant, depth, _ = self._journal[0]
            self.lock._force_leave(grant, depth, None)
        self._journal = []

    async def _leave(self, grant: Grant, awaited: bool) -> None:
        """Release the level. A loss is only logged, because it does not change the outcome of the transaction."""
        if grant.depth <= 1:
            grant.logs_loss = False
        try:
            if awaited:
                await self.lock._exit_async(grant, None)
            else:
                self.lock._exit(grant, None)
        except Error as error:
            self.lock._meter().log.warning("at the end of a transaction: %s", error)


def start(
    lock: Joinable,
    db: Any,
    refresh: Iterable[object],
    timeout: Seconds | None,
    within: Seconds | None,
    lock_only: bool,
    awaited: bool,
) -> Coroutine[Any, Any, Any]:
    """Return the coroutine of a join. This is a plain function, so that it sees the calling task."""
    caller = Caller().register()
    flow = Flow(caller, lock._meter(), db, refresh, limit_of(timeout, within), awaited, lock_only or lock._lock_only)
    wait_ms = timeout_ms(timeout, DEFAULT_WAIT_MS if lock._wait_ms == FOREVER and within is None else lock._wait_ms)
    flow.limit_by(lock._wait_ms)
    return _join(lock, flow, caller, wait_ms, awaited)


def _key(target: Address) -> object:
    connection, spec = target
    return connection.resolve(), spec.name


def _stamps_of(grant: Grant) -> dict[object, str]:
    return {_key(target): claim.stamp for target, claim in zip(grant.targets, grant.claims)}


def _guarded_by_blocks(lock: Joinable, flow: Flow) -> dict[object, Hold]:
    """Like Flow.holds(), for the locks of the enclosing blocks. Those release by themselves, after their commit."""
    guarded = {}
    for holder, grant in [block.holder for block in flow.enclosing() if block.holder]:
        hold = Hold(holder)
        hold.stamps = _stamps_of(grant) if grant.is_held() else {}
        guarded.update({key: hold for key in map(_key, lock._targets) if key in hold.stamps})
    return guarded


def _split(lock: Joinable, held: dict[object, Hold]) -> Joined:
    stamps = [hold.stamps[key] for key, hold in held.items()]
    missing = [target for target in lock._targets if _key(target) not in held]
    first = held.get(_key(lock._targets[0]))
    return Joined(first and first.lock, stamps, lock._only(missing) if missing else None)


def enclosing(lock: Joinable, flow: Flow) -> Joined | None:
    """Return the part of the lock that a test's outer transaction has joined, or None.

    That transaction keeps its joins past the session's commit, so transaction() must not wait for them.
    """
    held = flow.holds(map(_key, lock._targets))
    return _split(lock, held) if held else None


async def _join(lock: Joinable, flow: Flow, caller: Caller, wait_ms: int, awaited: bool) -> Any:
    """A name that the transaction already has is only guarded again, since a savepoint may have undone its guard."""
    new = None
    try:
        await flow.call(flow.database.begin_join)
        held = flow.holds(map(_key, lock._targets))
        guarded = await flow.call(_guarded_by_blocks, lock, flow)
        if guarded and not lock._held_by(caller.runner):
            held = {**guarded, **held}
        joined, stamps, rest = _split(lock, held) if held else (None, [], lock)
        if rest:
            new = Hold(rest)
            await _take(new, caller, flow.limit(wait_ms), awaited)
    except GeneratorExit:
        raise  # a coroutine that is being collected cannot await
    except BaseException as error:
        await _drop(new, awaited)
        count_refusal(flow.meter, error)
        await flow.cancel_join()
        raise
    try:
        await _guard(flow, lock, stamps, new, awaited)
    except GeneratorExit:
        raise
    except BaseException as error:
        await _drop(new, awaited)
        count_refusal(flow.meter, error)
        raise
    return new.lock if new else joined


async def _drop(hold: Hold | None, awaited: bool) -> None:
    if hold:
        await hold.release(awaited)


async def _guard(flow: Flow, lock: Joinable, stamps: list[str], new: Hold | None, awaited: bool) -> None:
    if new:
        new.note_stamps()
    if awaited:
        await finish(flow.join(lock, stamps, new), ENTRY_PATIENCE)
    else:
        await flow.join(lock, stamps, new)


async def _take(hold: Hold, caller: Caller, wait_ms: int, awaited: bool) -> None:
    try:
        if grant := hold.lock._held_by(caller.runner):
            hold.extend(grant)
        elif awaited:
            await hold.acquire_async(caller, wait_ms)
        else:
            hold.acquire(caller, wait_ms)
    except BusyDeadlock:
        raise
    except Busy as busy:
        busy.args = (f"{busy}; its holder may be this caller, or wait for a row or a lock that this transaction has",)
        raise
