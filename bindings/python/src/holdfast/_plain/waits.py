# SPDX-License-Identifier: MIT
"""Limits a wait that a kept lock may have made endless.

A kept lock waits for a commit. If that waits for a row or a lock of the waiter's own transaction, no server sees the
cycle. The waiter may also be working for a transaction that it has never used, as a pool's job does.
"""

from collections.abc import Sequence

from .. import _deadlock
from .._caller import current_job
from .._errors import Busy, BusyDeadlock, Unreachable
from .._grants import Grant
from .._guards.transactions import waits
from .._options import FOREVER, now_ms
from . import keeping, transactions
from .statements import watch_django
from .transactions import Transaction

_REMEDY = "If the writes under this lock do not need it until their commit, pass lock_only=True to each call for it"


def _own() -> list[Transaction]:
    """Return the caller's transactions that have written or locked."""
    return [each for each in transactions.of_this_context() if each in transactions.blocking]


def _keepers(grant: Grant) -> list[Transaction]:
    kept = (keeping.kept.get((connection, spec.name)) for connection, spec in grant.targets)
    return [each for lock in kept if lock for each in lock.shares.copy()]


def _of_unknown_callers() -> list[Transaction]:
    blocking = [each for each in transactions.blocking if each.is_open()]
    return blocking if blocking and current_job() else [each for each in blocking if each.is_handed_on()]


def _is_in_a_block(grant: Grant) -> bool:
    """Return whether the wait is for a holder in this process that has yet to release."""
    return any(_deadlock.grants_of(connection, spec.name) for connection, spec in grant.targets)


def _is_stuck(transaction: Transaction) -> bool:
    return transaction.is_open() and now_ms() - transaction.used_ms >= waits.DEFAULT_WAIT_MS // 2


class Round:
    """Surrounds one wait at the store, and gives its length. If it swallows the failure, the caller must wait again."""

    _own: Sequence[Transaction] = ()
    _others: Sequence[Transaction] = ()  # those that may be waiting for the caller too

    def __init__(self, grant: Grant, wait_ms: int, lock_only: bool) -> None:
        self._grant, self._wait_ms, self._lock_only = grant, wait_ms, lock_only
        if wait_ms == FOREVER and not lock_only:
            watch_django()
            if transactions.blocking:
                self._own, self._others = _own(), _keepers(grant) + _of_unknown_callers()

    def __enter__(self) -> int:
        return waits.DEFAULT_WAIT_MS if self._own or self._others else self._wait_ms

    def __exit__(self, kind: object, error: BaseException | None, traceback: object) -> bool:
        if not (self._own or self._others):
            if isinstance(error, Busy) and not self._lock_only and (_own() or _keepers(self._grant)):
                error.args = (f"{error}. A released lock may be waiting for a commit. {_REMEDY}",)
            return False
        if isinstance(error, Busy) and self._may_be_endless():
            raise _endless(error) from None
        return isinstance(error, (Busy, Unreachable))

    def _may_be_endless(self) -> bool:
        """A transaction that has ended or gone on meanwhile was not waiting for the caller."""
        others = () if _is_in_a_block(self._grant) else self._others
        return any(map(_is_stuck, [*self._own, *others]))


def _endless(busy: Busy) -> BusyDeadlock:
    error = BusyDeadlock(
        f"{busy}. A released lock may be waiting for a commit, and that commit for this caller or its transaction, so "
        f"this wait was limited to {waits.DEFAULT_WAIT_MS / 1000:g} s. To wait longer, give a timeout. {_REMEDY}"
    )
    error.holder = busy.holder
    return error
