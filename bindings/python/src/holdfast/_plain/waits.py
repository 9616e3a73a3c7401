# SPDX-License-Identifier: MIT
"""Ends a wait that a kept lock may have made endless. Another thread does that, so other waits keep their places.

A kept lock waits for a commit. If that waits for a row or a lock of the waiter's own transaction, no server sees the
cycle. The waiter may also own a transaction that it has never used, as a view owns that of its dependency.
"""

from weakref import WeakSet

from .. import _deadlock, _loss
from .._errors import Busy, BusyDeadlock, Deadlock, WaitBroken
from .._grants import Grant
from .._guards.sqlalchemy.history import SET_UP
from .._guards.sqlalchemy.open_transactions import unheard_connections
from .._guards.transactions import waits
from .._native import Claim
from .._options import FOREVER, decode_name, now_ms
from . import keeping, transactions
from .statements import watch_frameworks
from .transactions import Transaction, blocking

_REMEDY = "If the writes under this lock do not need it until their commit, pass lock_only=True to each call for it"
_UNHEARD = f". Holdfast has not seen an open transaction's first statements; if they have only read, {SET_UP}"

_unlimited: WeakSet[Wait] = WeakSet()


class Wait:
    """Surrounds one wait at the store."""

    _advice: str | None = None  # once this wait has been cancelled

    def __init__(self, grant: Grant, claim: Claim, wait_ms: int, lock_only: bool) -> None:
        self._grant, self._claim, self._wait_ms, self._lock_only = grant, claim, wait_ms, lock_only

    def __enter__(self) -> None:
        self._began_ms = now_ms()
        if not self._lock_only and watch_frameworks() and self._wait_ms == FOREVER:
            self._own, self._of_unknown_callers = transactions.of_this_context(), _of_unknown_callers()
            _unlimited.add(self)
            _loss.patrol(_end_endless_waits)

    def __exit__(self, kind: object, error: BaseException | None, traceback: object) -> None:
        if self._wait_ms == FOREVER:
            _unlimited.discard(self)
        if self._advice is not None and isinstance(error, WaitBroken):
            raise BusyDeadlock(self._endless("give a timeout") + self._advice) from None
        if isinstance(error, Busy) and not self._lock_only:
            self._explain(error)
        elif error is None and blocking:
            for each in transactions.of_this_context():
                each.note_poll(None, self._began_ms)

    def _explain(self, busy: Busy) -> None:
        """A loop of short waits is a wait without a timeout too. It would catch a Busy."""
        own = [each for each in transactions.of_this_context() if each in blocking]
        if any(each.note_poll(self._names(), self._began_ms) >= waits.DEFAULT_WAIT_MS for each in own):
            raise Deadlock(self._endless("make one call with a long timeout")) from busy
        if own or self._keepers():
            busy.args = (f"{busy}. A released lock may be waiting for a commit. {_REMEDY}",)

    def _names(self) -> str:
        return ", ".join(repr(decode_name(spec.name)) for _, spec in self._grant.targets)

    def _endless(self, how_to_wait: str) -> str:
        return (
            f"{self._names()} is still taken after {waits.DEFAULT_WAIT_MS / 1000:g} s. A released lock may be waiting "
            "for a commit, and that commit for this caller or its transaction, so this wait might never end. To wait "
            f"longer, {how_to_wait}. {_REMEDY}"
        )

    def _keepers(self) -> list[Transaction]:
        kept = (keeping.kept.get((connection, spec.name)) for connection, spec in self._grant.targets)
        return [each for lock in kept if lock for each in lock.shares.copy()]

    def _is_behind_a_block(self) -> bool:
        """Return whether the holder is in this process, and has yet to release."""
        return any(_deadlock.grants_of(connection, spec.name) for connection, spec in self._grant.targets)

    def end_if_endless(self) -> None:
        if self._advice is not None or now_ms() - self._began_ms < waits.DEFAULT_WAIT_MS:
            return
        is_behind_a_block = self._is_behind_a_block()
        others = [] if is_behind_a_block else self._keepers() + self._of_unknown_callers
        if any(map(_stands_still, self._own + others)):
            self._cancel("")
        elif not is_behind_a_block and any(map(_may_stand_still, unheard_connections())):
            self._cancel(_UNHEARD)

    def _cancel(self, advice: str) -> None:
        self._advice = advice
        self._claim.cancel()


def _of_unknown_callers() -> list[Transaction]:
    if not blocking:
        return []
    blocking.difference_update([each for each in blocking if not each.is_open()])
    return [each for each in blocking if each.is_handed_on()]


def _stands_still(transaction: Transaction) -> bool:
    """A transaction that has ended or goes on is not waiting for anybody."""
    return _is_silent(transaction) and transaction.is_open() and transaction in blocking


def _may_stand_still(connection: object) -> bool:
    """Its unheard statements may have written."""
    transaction = Transaction.of(connection)
    return not transaction or _is_silent(transaction)


def _is_silent(transaction: Transaction) -> bool:
    return now_ms() - transaction.used_ms >= waits.DEFAULT_WAIT_MS


def _end_endless_waits() -> None:
    for wait in list(_unlimited):
        wait.end_if_endless()
