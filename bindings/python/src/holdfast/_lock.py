# SPDX-License-Identifier: MIT
"""The lock object."""

from __future__ import annotations

import functools
import sys
from collections.abc import Callable, Coroutine, Sequence
from typing import TYPE_CHECKING, Any, Optional, TypeVar, cast
from weakref import WeakValueDictionary

from . import _claims, _loss
from ._aio import caller
from ._connection import Connection
from ._decorator import is_async
from ._errors import Busy, Error, InvalidArgument, LockLost, NotHeld, Unsupported
from ._grants import Grant, Grants
from ._guarded import guarded
from ._loss import LostEvent, Watch
from ._native import Claim
from ._options import Seconds, Spec, decode_name, duration_ms, timeout_ms

if TYPE_CHECKING:
    from typing_extensions import Self

Function = TypeVar("Function", bound=Callable[..., Any])
OnLost = Callable[["Lock"], object]
Target = tuple[Connection, Spec]
Scheduler = Callable[[Callable[[], object]], Callable[[], None]]
Journal = list[tuple[Optional[Grant], int]]  # the grant and the depth that a call enters or leaves

# The grants of acquire(). The garbage collector must not end a critical section that has dropped its lock object.
_pinned: dict[Grant, Grants] = {}

_reentrant_grants: WeakValueDictionary[tuple[Connection, str, bytes], Grants] = WeakValueDictionary()


def _undo_entry(lock: Lock, journal: Journal) -> None:
    if journal:
        lock._force_leave(*journal[0])


def _finish_exit(lock: Lock, journal: Journal) -> None:
    if not journal:
        journal.append(lock._level_of(caller()))
    lock._force_leave(*journal[0])


class Lock:
    """A lock of any kind, made by the methods of `Store`.

    It works like `threading.Lock`, and also with `async with` and as a decorator. Threads and tasks may share it.
    `fence`, `left`, `lost` and `release()` refer to the caller's own grant or, if it has none, to the oldest.
    """

    def __init__(self, targets: Sequence[Target], wait_ms: int, on_lost: OnLost | None, reentrant: bool) -> None:
        if on_lost is not None and not callable(on_lost):
            raise TypeError(f"on_lost must be callable, not {type(on_lost).__name__}")
        self._targets = targets
        self._wait_ms = wait_ms
        self._on_lost = on_lost
        self._reentrant = reentrant
        self._idle_event: LostEvent | None = None  # `lost` between grants
        self._grants = Grants()
        if reentrant:
            connection, spec = targets[0]
            with connection.mutex():
                self._grants = _reentrant_grants.setdefault((connection, spec.kind, spec.name), self._grants)

    def __reduce__(self) -> tuple[object, ...]:
        return Lock, (self._targets, self._wait_ms, self._on_lost, self._reentrant)

    def __repr__(self) -> str:
        return f"<holdfast.{type(self).__name__} {self.name!r}, {'held' if self.owned() else 'not held'}>"

    @property
    def name(self) -> str:
        return ", ".join(decode_name(spec.name) for _, spec in self._targets)

    @property
    def fence(self) -> int:
        """A number that rises with each exclusive grant; 0 if the store has none. Raises NotHeld without a grant."""
        return self._require(caller()).claims[0].fence

    @property
    def left(self) -> float:
        """The seconds for which the lock is safe without a renewal; 0 if it is lost or not held."""
        grant = self._find(caller())
        return min(claim.left_ms for claim in grant.claims) / 1000 if grant else 0.0

    @property
    def lost(self) -> LostEvent:
        """An event that is set when the lock is lost. The next acquire clears it."""
        if grant := self._find(caller()):
            if not grant.watches:
                self._watch(grant, LostEvent(), None)
            return grant.watches[0].event
        if self._idle_event is None:
            self._idle_event = LostEvent()
        return self._idle_event

    def owned(self) -> bool:
        """Return whether the lock is held through this object and not lost. Sends no request."""
        return self.left > 0

    def locked(self) -> bool:
        """Return whether any process holds the name."""
        return self.owned() or any(connection.client().holder(spec.name) for connection, spec in self._targets)

    def acquire(self, blocking: bool = True, timeout: Seconds | None = -1) -> bool:
        """Acquire the lock, or return False if it stays busy. With -1 the lock's own timeout applies, if it has one."""
        journal: Journal = []
        try:
            self._acquire(journal, self._wait_for(blocking, timeout), pin=True)
        except BaseException as error:
            _undo_entry(self, journal)
            if isinstance(error, Busy):
                return False
            raise
        return True

    @guarded(_finish_exit)
    def release(self, journal: Journal) -> None:
        """Release the lock. Raises LockLost if it had ended, and NotHeld if it was not acquired."""
        owner = caller()
        journal.append(self._level_of(owner))
        self._release(owner)

    # The next two are plain functions, so that they see the calling task and not one that wait_for() creates.

    def acquire_async(self, blocking: bool = True, timeout: Seconds | None = -1) -> Coroutine[Any, Any, bool]:
        """Like acquire(), for asyncio. A cancelled call leaves neither a grant nor a waiter."""
        owner, wait_ms = caller(), self._wait_for(blocking, timeout)

        async def acquire() -> bool:
            try:
                await self._acquire_async(owner, wait_ms, pin=True)
            except Busy:
                return False
            return True

        return acquire()

    def release_async(self) -> Coroutine[Any, Any, None]:
        """Like release(), for asyncio. Cancellation does not stop a release that has begun."""
        return self._release_async(caller())

    def renew(self, lease: Seconds | None = None) -> None:
        """Extend the lock to `lease` from now; by default its own lease. This never shortens it."""
        for claim in self._require(caller()).claims:
            claim.renew(duration_ms("lease", lease))

    def detach(self, lease: Seconds | None = None) -> str:
        """Turn the grant into a token for `Store.attach()`. It outlives this process, and lasts at least `lease`."""
        grant = self._require(caller())
        if grant.depth > 1 or grant.parts:
            raise Unsupported("a lock that is re-entered or has several members cannot be detached")
        token = grant.claims[0].detach(duration_ms("lease", lease))
        if grant in _pinned:  # otherwise the with statement removes it
            self._remove(grant)
        return token

    @guarded(_undo_entry)
    def __enter__(self, journal: Journal) -> Self:
        self._acquire(journal, self._wait_ms, pin=False)
        return self

    @guarded(_finish_exit)
    def __exit__(self, journal: Journal, kind: object, error: BaseException | None, traceback: object, /) -> None:
        owner = caller()
        journal.append(self._level_of(owner))
        self._exit(owner, error)

    async def __aenter__(self) -> Self:
        await self._acquire_async(caller(), self._wait_ms, pin=False)
        return self

    async def __aexit__(self, kind: object, error: BaseException | None, traceback: object) -> None:
        await self._exit_async(caller(), error)

    def __call__(self, function: Function) -> Function:
        """Decorate a function or a coroutine function, so that each call holds the lock."""

        def call(*args: object, **kwargs: object) -> object:
            with self:
                return function(*args, **kwargs)

        async def call_async(*args: object, **kwargs: object) -> object:
            async with self:
                return await function(*args, **kwargs)

        return cast(Function, functools.wraps(function)(call_async if is_async(function) else call))

    def _is_owned(self) -> bool:
        """For threading.Condition, which would otherwise find out by acquiring."""
        return self._find(caller()) is not None

    # Acquiring

    def _wait_for(self, blocking: bool, timeout: Seconds | None) -> int:
        if blocking:
            return timeout_ms(timeout, self._wait_ms)
        if timeout not in (-1, None):
            raise InvalidArgument("can't specify a timeout for a non-blocking call")
        return 0

    def _new_claims(self) -> Sequence[Claim]:
        return [Claim(connection.client(), spec) for connection, spec in self._targets]

    def _reenter(self, owner: object, journal: Journal) -> bool:
        grant = self._grants.held_by(owner)
        if grant is None:
            return False
        if grant.is_lost():
            raise _claims.lost_error(self.name)
        journal.append((grant, grant.depth + 1))
        grant.depth += 1
        return True

    def _acquire(self, journal: Journal, wait_ms: int, pin: bool) -> None:
        """After an exception, the caller must undo the journal's entry."""
        owner = caller()
        if self._reentrant and self._reenter(owner, journal):
            return
        grant = Grant(owner, self._new_claims())
        journal.append((grant, 1))
        _claims.acquire(grant.claims, wait_ms)
        self._add(grant, pin, _loss.in_new_thread)

    async def _acquire_async(self, owner: object, wait_ms: int, pin: bool) -> None:
        if self._reentrant and self._reenter(owner, []):
            return
        for connection, _ in self._targets:
            await connection.open_async()
        grant = Grant(owner, self._new_claims())
        try:
            await _claims.acquire_async(grant.claims, wait_ms)
            self._add(grant, pin, _loss.in_this_loop)
        except GeneratorExit:
            raise  # the coroutine is being collected, and its claims with it
        except BaseException:
            self._remove(grant)
            await _claims.undo_async(grant.claims)
            raise

    # Releasing

    def _leave(self, owner: object) -> Sequence[Claim]:
        """Give up one level of the owner's grant, and return the claims to release."""
        while (grant := self._require(owner)).depth == 1:
            if self._remove(grant):  # or another thread has just released it
                return grant.claims
        grant.depth -= 1
        if grant.is_lost():
            raise _claims.lost_error(self.name)
        return ()

    def _level_of(self, owner: object) -> tuple[Grant | None, int]:
        grant = self._grants.latest_of(owner)
        return grant, grant.depth if grant else 0

    def _force_leave(self, grant: Grant | None, depth: int) -> None:
        """Leave the level at `depth`, however far an interrupted call has got."""
        if grant and depth > 1:
            grant.depth = depth - 1
        elif grant:
            self._remove(grant)
            _claims.undo(grant.claims)

    def _release(self, owner: object, result: bytes | None = None) -> None:
        try:
            _claims.release(self._leave(owner), result)
        except LockLost:
            self._note_loss()
            raise

    async def _release_async(self, owner: object, result: bytes | None = None) -> None:
        try:
            await _claims.release_async(self._leave(owner), result)
        except LockLost:
            self._note_loss()
            raise

    def _skips_release(self, owner: object) -> bool:
        """A with statement releases nothing after detach(), or in a child that was forked inside it."""
        grant = self._grants.latest_of(owner)
        if grant is None or grant.is_held():
            return False
        grant.depth -= 1
        if grant.depth == 0:
            self._remove(grant)
        return True

    def _exit(self, owner: object, error: BaseException | None, result: bytes | None = None) -> None:
        try:
            if not self._skips_release(owner):
                self._release(owner, result)
        except Error as failure:
            _raise_or_log(failure, error)

    async def _exit_async(self, owner: object, error: BaseException | None, result: bytes | None = None) -> None:
        if isinstance(error, GeneratorExit):  # a coroutine that is being collected cannot await
            if not sys.is_finalizing():  # the exit releases all locks under one deadline
                self._exit(owner, error)
            return
        try:
            if not self._skips_release(owner):
                await self._release_async(owner, result)
        except Error as failure:
            _raise_or_log(failure, error)

    # Grants

    def _find(self, owner: object) -> Grant | None:
        return self._grants.held_by(owner) or (None if self._reentrant else self._grants.oldest())

    def _require(self, owner: object) -> Grant:
        if grant := self._find(owner):
            return grant
        raise NotHeld(f"the caller does not hold the lock {self.name!r}")

    def _add(self, grant: Grant, pin: bool, schedule: Scheduler) -> None:
        self._grants.append(grant)
        if pin:
            _pinned[grant] = self._grants
        if self._on_lost is not None or self._idle_event is not None:
            self._watch(grant, self._event_for(grant), None if self._on_lost is None else schedule(self._call_on_lost))

    def _remove(self, grant: Grant) -> bool:
        _pinned.pop(grant, None)
        for watch in grant.watches:
            watch.stop()
            self._idle_event = watch.event
        return self._grants.discard(grant)

    # Losses

    def _event_for(self, grant: Grant) -> LostEvent:
        """A sole holder takes over the idle event, which the application may have read before the acquire."""
        event = self._idle_event
        if event is None or self._grants[:1] != [grant]:
            return LostEvent()
        self._idle_event = None
        event.clear()
        return event

    def _watch(self, grant: Grant, event: LostEvent, callback: Callable[[], None] | None) -> None:
        watch = Watch(grant.claims, event, callback)
        grant.watches.append(watch)
        watch.start()
        if not grant.is_held():  # another thread has released it meanwhile
            watch.stop()

    def _call_on_lost(self) -> object:
        if self._on_lost is None or all(connection.closed for connection, _ in self._targets):
            return None
        return self._on_lost(self)

    def _note_loss(self) -> None:
        event = self._idle_event
        if event is None:
            event = self._idle_event = LostEvent()
        event.set()


def _raise_or_log(failure: Error, error_of_block: BaseException | None) -> None:
    """A failed release must not replace the exception that ends the block."""
    if error_of_block is None:
        raise failure
    _claims.log.warning("%s", failure)
