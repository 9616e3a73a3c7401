# SPDX-License-Identifier: MIT
"""Acquires and releases the grants of a lock object.

Each acquire has its own handle of the C library. So threads and tasks that share a lock object exclude each other, and
one wait can be cancelled without the others. Re-entry and `all` are written in Python, because tasks need them too.
"""

import sys
import threading
from collections.abc import Callable, Sequence
from typing import Any, Self
from weakref import WeakValueDictionary

from . import _claims, _deadlock, _loss, _nested, _pins, _plain
from ._caller import Block, Blocks, Caller, current_job, runner
from ._connection import Connection
from ._errors import Busy, Deadlock, Error, InvalidArgument, LockLost, NotHeld, Unsupported
from ._grants import Address, Grant, Grants, Journal, Level, Target
from ._guarded import guarded
from ._guards.resources import Stamped
from ._loss import LostEvent, Watch
from ._metrics.meter import Meter
from ._native import Claim
from ._options import FOREVER, Seconds, Spec, decode_name, timeout_ms

Scheduler = Callable[[Callable[[], object]], Callable[[], None]]

_reentrant_grants: WeakValueDictionary[tuple[Connection, str, bytes], Grants] = WeakValueDictionary()


def undo_entry(lock: LockBase, journal: Journal) -> None:
    if journal:
        lock._force_leave(*journal[0])


def finish_release(lock: LockBase, journal: Journal) -> None:
    if not journal:
        journal.append(level_of(lock._own(runner())))
    lock._force_leave(*journal[0])


def _finish_exit(lock: LockBase, journal: Journal) -> None:
    if not journal:
        lock._close_block(lock._blocks.take(sys._getframe(), journal), journal)
    lock._force_leave(*journal[0])


def level_of(grant: Grant | None, block: Block[Grant] | None = None) -> Level:
    return grant, grant.depth if grant else 0, block


def _release_orphans() -> None:
    """Release each reentrant lock whose owner has ended, because no other caller may release it.

    Each release gets a thread of its own, so that a silent store does not delay the thread that reports losses.
    """
    for grant, lock in dict(_pins.pinned).items():
        is_orphan = not grant.joins and not grant.owner.generator and grant.owner.has_ended()
        if lock._reentrant and grant.is_held() and is_orphan:
            _claims.log.warning("the owner of the reentrant lock %r has ended without a release", lock.name)
            lock._remove(grant)
            try:
                threading.Thread(target=_claims.undo, args=[grant.claims], daemon=True).start()
            except RuntimeError:
                _claims.undo(grant.claims)


class LockBase(Stamped):
    """The state of a lock object, its with statement, and the steps behind the public methods of `Lock`."""

    def __init__(
        self,
        targets: Sequence[Address],
        wait_ms: int,
        on_lost: Callable[[Any], object] | None,
        reentrant: bool,
        lock_only: bool = False,
    ) -> None:
        if on_lost is not None and not callable(on_lost):
            raise TypeError(f"on_lost must be callable, not {type(on_lost).__name__}")
        self._targets = targets
        self._wait_ms = wait_ms
        self._on_lost = on_lost
        self._reentrant = reentrant
        self._lock_only = lock_only
        self._idle_event: LostEvent | None = None  # `lost` between grants
        self._bound: Grant | None = None  # every user of this object owns that grant
        self._blocks: Blocks[Grant] = Blocks()
        self._grants = Grants()
        if reentrant:
            self._resolve()

    @property
    def name(self) -> str:
        """The lock's name. For a `MultiLock`, it is the names of the members, separated by commas."""
        return ", ".join(decode_name(spec.name) for _, spec in self._targets)

    def _meter(self) -> Meter:
        return self._targets[0][0].resolve().meter()

    def _follows_writes(self, index: int) -> bool:
        """Return whether a transaction that writes under this target keeps it."""
        return not self._lock_only

    # The with statement

    @guarded(undo_entry)
    def __enter__(self, journal: Journal) -> Self:
        caller = Caller().register()
        grant = self._acquire(caller, journal, self._wait_ms, pin=False)
        _plain.watch(grant, self._follows_writes)
        return self._bind(grant) if caller.pooled and caller.generator else self

    @guarded(_finish_exit)
    def __exit__(self, journal: Journal, kind: object, error: BaseException | None, traceback: object, /) -> None:
        self._exit(self._close_block(self._blocks.take(sys._getframe(), journal), journal), error)

    async def __aenter__(self) -> Self:
        _plain.watch(await self._acquire_async(Caller().register(), self._wait_ms, pin=False), self._follows_writes)
        return self

    async def __aexit__(self, kind: object, error: BaseException | None, traceback: object) -> None:
        await self._exit_async(self._close_block(self._blocks.take(sys._getframe(), object()), []), error)

    # Acquiring

    def _wait_for(self, blocking: bool, timeout: Seconds | None) -> int:
        if blocking:
            return timeout_ms(timeout, self._wait_ms)
        if timeout not in (-1, None):
            raise InvalidArgument("can't specify a timeout for a non-blocking call")
        return 0

    def _resolve(self) -> list[Target]:
        """Follow a change of the default store. Reentrant locks of one store and name share their grants."""
        targets = [(connection.resolve(), spec) for connection, spec in self._targets]
        if self._reentrant:
            connection, spec = targets[0]
            key = (connection, spec.kind, spec.name)
            if _reentrant_grants.get(key) is not self._grants and not self._own(runner()):
                with connection.mutex():
                    self._grants = _reentrant_grants.setdefault(key, Grants())
        return targets

    def _note_contender(self, caller: Caller) -> None:
        self._grants.contenders.add(caller.runner)

    def _new_grant(self, caller: Caller, targets: Sequence[Target], pin: bool) -> Grant:
        grant = Grant(caller, targets, [Claim(connection.client(), spec) for connection, spec in targets], pin)
        if self._reentrant:
            grant.job = current_job()
        return grant

    def _reenter(self, caller: Caller, journal: Journal, pin: bool, schedule: Scheduler) -> Grant | None:
        grant = self._own(caller.runner)
        if grant is None or _is_left_over(grant):
            return None
        _check_reentry(grant, self._targets[0][1])
        if self._on_lost is not None and self._on_lost not in grant.callbacks:
            grant.callbacks.append(self._on_lost)
            self._watch(grant, LostEvent(), schedule(self._call_on_lost))
        block = None if pin else Block(caller, grant)
        journal.append((grant, grant.depth + 1, block))
        grant.depth += 1
        if block:
            self._blocks.append(block)
        grant.targets[0][0].meter().count("acquires", "reentered")
        return grant

    def _acquire(self, caller: Caller, journal: Journal, wait_ms: int, pin: bool, joining: bool = False) -> Grant:
        """After an exception, the caller must undo the journal's entry."""
        targets = self._resolve()
        self._note_contender(caller)
        if self._reentrant and (grant := self._reenter(caller, journal, pin, _loss.in_new_thread)):
            return grant
        for connection, spec in targets:
            wait_ms = connection.open(wait_ms, spec.name)
        is_futile = _deadlock.is_futile(caller, targets, wait_ms, joining)
        if wait_ms == FOREVER and not (joining and is_futile):
            _deadlock.check(caller, targets, awaits=False, signal=self._grants if pin else None)
        grant = self._new_grant(caller, targets, pin)
        block = None if pin else Block(caller, grant)
        journal.append((grant, 1, block))
        try:
            _nested.acquire(grant, 0 if is_futile else wait_ms, self._lock_only)
        except Busy as busy:
            self._grants.note_rival(caller.runner)
            if is_futile:
                raise _deadlock.own_hold(self.name, busy) from None
            raise
        self._add(grant, block, _loss.in_new_thread)
        return grant

    async def _acquire_async(self, caller: Caller, wait_ms: int, pin: bool, joining: bool = False) -> Grant:
        targets = self._resolve()
        self._note_contender(caller)
        for connection, spec in targets:
            wait_ms = await connection.open_async(wait_ms, spec.name)
        if self._reentrant and (grant := self._reenter(caller, [], pin, _loss.in_this_loop)):
            return grant
        is_futile = _deadlock.is_futile(caller, targets, wait_ms, joining)
        if wait_ms == FOREVER and not (joining and is_futile):
            _deadlock.check(caller, targets, awaits=True, signal=self._grants if pin else None)
        grant = self._new_grant(caller, targets, pin)
        block = None if pin else Block(caller, grant)
        try:
            await _nested.acquire_async(grant, 0 if is_futile else wait_ms, self._lock_only)
            self._add(grant, block, _loss.in_this_loop)
        except GeneratorExit:
            raise  # the coroutine is being collected, and its claims with it
        except BaseException as error:
            self._blocks.discard(block)
            self._remove(grant)
            self._grants.note_rival(caller.runner)
            await _claims.undo_async(grant.claims)
            if is_futile and isinstance(error, Busy):
                raise _deadlock.own_hold(self.name, error) from None
            raise
        return grant

    # Releasing

    def _leave(self, grant: Grant) -> Sequence[Claim] | None:
        """Give up one level, and return the claims to release; or None if another thread has just released them."""
        if grant.depth <= 1:  # two threads may have left merged grants at once
            return grant.claims if self._remove(grant) else None
        grant.depth -= 1
        if grant.is_lost():
            self._note_loss()
            raise _claims.lost_error(self.name)
        return ()

    def _leave_any(self, current: object) -> tuple[Grant, Sequence[Claim]]:
        while True:
            grant = self._found(self._releasable(current))
            if (claims := self._leave(grant)) is not None:
                return grant, claims

    def _leave_exactly(self, grant: Grant | None) -> Sequence[Claim]:
        if grant is None or (claims := self._leave(grant)) is None:
            raise NotHeld(f"the lock {self.name!r} was released before the end of its with statement")
        return claims

    def _close_block(self, block: Block[Grant] | None, journal: Journal) -> Grant | None:
        grant = block.value if block else None
        if grant is None or grant.home is None:  # the block may have released and acquired, as Condition.wait() does
            grant = self._own(runner())
            if grant and not grant.pinned and block:
                grant = None
        elif grant.depth > 1 and block and block.caller is grant.owner:  # an acquire() outlasts the outermost block
            _pins.pin(grant, self)
            _loss.patrol(_release_orphans)
        journal.append(level_of(grant, block))
        self._blocks.discard(block)
        return grant

    def _force_leave(self, grant: Grant | None, depth: int, block: Block[Grant] | None) -> None:
        """Leave the level at `depth`, however far an interrupted call has got."""
        self._blocks.discard(block)
        if grant and depth > 1:
            grant.depth = depth - 1
        elif grant:
            self._remove(grant)
            _claims.undo(grant.claims)

    def _release(self, grant: Grant | None, claims: Sequence[Claim], result: bytes | None = None) -> None:
        """Release the claims. After detach(), or in a child that was forked meanwhile, there is nothing to release.

        Pass their grant to have its loss logged.
        """
        try:
            _claims.release(claims, result)
        except LockLost as error:
            self._note_loss()
            if grant:
                grant.log_loss(error)
            raise

    async def _release_async(self, grant: Grant | None, claims: Sequence[Claim], result: bytes | None = None) -> None:
        try:
            await _claims.release_async(claims, result)
        except LockLost as error:
            self._note_loss()
            if grant:
                grant.log_loss(error)
            raise

    def _exit(self, grant: Grant | None, error: BaseException | None, result: bytes | None = None) -> None:
        try:
            self._release(grant if error is None else None, self._leave_exactly(grant), result)
        except Error as failure:
            _raise_or_log(failure, error, self._meter())

    async def _exit_async(self, grant: Grant | None, error: BaseException | None, result: bytes | None = None) -> None:
        if isinstance(error, GeneratorExit):  # a coroutine that is being collected cannot await
            if not sys.is_finalizing():  # the exit releases all locks under one deadline
                self._exit(grant, error)
            return
        try:
            await self._release_async(grant if error is None else None, self._leave_exactly(grant), result)
        except Error as failure:
            _raise_or_log(failure, error, self._meter())

    # Grants, from the narrowest view to the widest

    def _own(self, current: object) -> Grant | None:
        bound = self._bound
        return bound if bound and bound.home and bound.is_held() else self._grants.owned_by(current)

    def _held_by(self, current: object) -> Grant | None:
        """Return the caller's grant, or else the grant of the caller that has started this task or thread."""
        return (self._own(current) or self._grants.inherited()) if self._grants or self._bound else None

    def _visible(self, current: object) -> Grant | None:
        if (grant := self._own(current)) or self._bound:
            return grant
        sole = self._grants.sole_for_onlooker if self._reentrant else self._grants.sole
        return self._grants.inherited() or sole(current)

    def _any(self, current: object) -> Grant | None:
        if self._reentrant and not self._bound:
            return self._own(current) or self._grants.inherited()
        return self._visible(current) or (None if self._bound else self._grants.oldest())

    def _releasable(self, current: object) -> Grant | None:
        if not self._reentrant:
            return self._any(current)
        in_another_context = [grant for grant in self._grants.held() if grant.pinned and grant.owner.runner is current]
        return self._own(current) or next(iter(in_another_context), None)

    def _require(self) -> Grant:
        advice = ". If this thread works for the holder, pass it the value or use contextvars.copy_context().run"
        return self._found(self._visible(runner()), advice)

    def _found(self, grant: Grant | None, advice: str = "") -> Grant:
        if grant is None:
            other = f"; another thread or task does{advice}" if self._grants.held() else ""
            raise NotHeld(f"the caller does not hold the lock {self.name!r}{other}")
        return grant

    def _bind(self, grant: Grant) -> Self:
        """Return an object for this one grant, which a dependency can yield to its request."""
        bound = object.__new__(type(self))
        vars(bound).update(vars(self), _bound=grant, _idle_event=None)
        return bound

    def _add(self, grant: Grant, block: Block[Grant] | None, schedule: Scheduler) -> None:
        if grant.pinned:
            _pins.pin(grant, self)
            _loss.patrol(_pins.log_unreleased_losses)
        self._grants.add(grant)
        if not grant.parts:
            _deadlock.register(grant)
        if block:
            self._blocks.append(block)
        elif self._reentrant:
            _loss.patrol(_release_orphans)
        if self._on_lost is not None or self._idle_event is not None:
            grant.callbacks.append(self._on_lost)
            self._watch(grant, self._event_for(grant), None if self._on_lost is None else schedule(self._call_on_lost))

    def _remove(self, grant: Grant) -> bool:
        _plain.note_release(grant)
        _pins.pinned.pop(grant, None)
        for watch in grant.watches[::-1]:
            watch.stop()
            self._idle_event = watch.event
        _deadlock.unregister(grant)
        home = grant.home
        removed = home is not None and home.discard(grant)
        grant.home = None
        return removed

    # Losses

    def _event_for(self, grant: Grant) -> LostEvent:
        """A sole holder takes over the idle event, which the application may have read before the acquire."""
        event = self._idle_event
        if event is None or self._grants.copy()[:1] != [grant]:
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
        if self._on_lost is None or all(connection.resolve().closed for connection, _ in self._targets):
            return None
        return self._on_lost(self)

    def _note_loss(self) -> None:
        self._grants.note_rival(runner())
        event = self._idle_event
        if event is None:
            event = self._idle_event = LostEvent()
        event.set()


def _is_left_over(grant: Grant) -> bool:
    """Return whether this is a lost grant of earlier work, which may have skipped its release."""
    if not _may_be_given_up(grant):
        return False
    is_left_over = grant.is_given_up or grant.job is not current_job()
    grant.is_given_up = True  # if it was not, this acquire reports the loss
    return is_left_over


def _may_be_given_up(grant: Grant) -> bool:
    return grant.pinned and not grant.joins and grant.is_lost()


def give_up(grant: Grant | None) -> None:
    """Call this when the owner asks whether it holds the lock. If not, it may skip the release."""
    if grant and _may_be_given_up(grant):
        grant.is_given_up = True


def _check_reentry(grant: Grant, inner: Spec) -> None:
    name, outer = decode_name(inner.name), grant.targets[0][1]
    if grant.is_lost():
        raise _claims.lost_error(name)
    if outer.kind != inner.kind:
        raise Deadlock(f"the caller has downgraded {name!r}; release it before asking for the write lock")
    if not grant.owner.generator and (grant.owner.pooled or grant.job is not current_job()):
        raise Unsupported(f"a pool's thread holds {name!r} for a caller that it cannot identify; drop reentrant=True")
    for option in "lease", "max_hold", "min_hold":
        if getattr(inner, f"{option}_ms") not in (0, getattr(outer, f"{option}_ms")):
            raise InvalidArgument(f"a re-entry cannot change the {option} of the outermost acquire; give both the same")


def _raise_or_log(failure: Error, error_of_block: BaseException | None, meter: Meter) -> None:
    """A failed release must not replace the exception that ends the block."""
    if error_of_block is None:
        raise failure
    meter.log.warning("%s", failure)
