# SPDX-License-Identifier: MIT
"""A lock that joins an open transaction, and ends with it."""

from __future__ import annotations

from collections.abc import Coroutine, Iterable
from typing import TYPE_CHECKING, Any

from . import _aio, _claims
from ._caller import Caller, runner
from ._errors import Busy, Error
from ._grants import Grant
from ._guards.flow import DEFAULT_WAIT_MS, Flow
from ._options import FOREVER, Seconds, timeout_ms

if TYPE_CHECKING:
    from ._lock import Address, Lock


class Hold:
    """One level of a grant, which a transaction owns."""

    def __init__(self, lock: Lock, grant: Grant, is_loan: bool = False) -> None:
        self.lock = lock
        self._grant = grant
        self.stamps: dict[object, str] = {}
        self._is_loan = is_loan
        grant.joins += 1
        grant.loans += is_loan

    @classmethod
    def extend(cls, lock: Lock, grant: Grant) -> Hold:
        """Add a level, so that the owner's release does not come before the commit."""
        grant.depth += 1
        return cls(lock, grant, is_loan=lock._own(runner()) is not grant)

    def note_stamps(self) -> None:
        self.stamps = {_key(target): claim.stamp for target, claim in zip(self._grant.targets, self._grant.claims)}

    async def release(self, awaited: bool) -> None:
        """The transaction's own outcome stands, so a loss is only logged."""
        self._grant.joins -= 1
        self._grant.loans -= self._is_loan
        try:
            if awaited:
                await self.lock._exit_async(self._grant, None)
            else:
                self.lock._exit(self._grant, None)
        except Error as error:
            _claims.log.warning("at the end of a transaction: %s", error)


def start(
    lock: Lock, db: Any, refresh: Iterable[object], timeout: Seconds | None, awaited: bool
) -> Coroutine[Any, Any, Lock]:
    """This is a plain function, so that it sees the calling task."""
    caller = Caller().register()
    flow = Flow(caller, db, refresh, timeout_ms(timeout, DEFAULT_WAIT_MS), awaited)
    wait_ms = timeout_ms(timeout, DEFAULT_WAIT_MS if lock._wait_ms == FOREVER else lock._wait_ms)
    return _join(lock, flow, caller, wait_ms, awaited)


def _key(target: Address) -> object:
    connection, spec = target
    return connection.resolve(), spec.name


async def _join(lock: Lock, flow: Flow, caller: Caller, wait_ms: int, awaited: bool) -> Lock:
    """A name that the transaction has joined is only guarded again, since a savepoint may have undone its guard."""
    keys = [_key(target) for target in lock._targets]
    held = await flow.begin_join(keys)
    stamps = [hold.stamps[key] for key, hold in held.items()]
    missing = [target for key, target in zip(keys, lock._targets) if key not in held]
    new = await _hold(lock._only(missing), caller, wait_ms, awaited) if missing else None
    guarding = _guard(flow, lock.name, stamps, new, awaited)
    if awaited:
        from ._guards.shield import ENTRY_PATIENCE, finish

        await finish(guarding, ENTRY_PATIENCE)
    else:
        await guarding
    return (new or held[keys[0]]).lock


async def _guard(flow: Flow, name: str, stamps: list[str], new: Hold | None, awaited: bool) -> None:
    try:
        if new:
            new.note_stamps()
        await flow.join(name, stamps, new)
    except BaseException:
        if new:
            await new.release(awaited)
        raise


async def _hold(lock: Lock, caller: Caller, wait_ms: int, awaited: bool) -> Hold:
    if grant := lock._own(caller.runner) or lock._grants.inherited():
        return Hold.extend(lock, grant)
    try:
        if awaited:
            _aio.require_loop()
            return Hold(lock, await lock._acquire_async(caller, wait_ms, pin=True))
        return Hold(lock, lock._acquire_pinned(caller, wait_ms))
    except Busy as busy:
        busy.args = (f"{busy}; its holder may be this caller, or wait for a row or a lock that this transaction has",)
        raise
