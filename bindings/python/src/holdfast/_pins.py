# SPDX-License-Identifier: MIT
"""Keeps the grants of acquire() alive, and lets go of those that were lost and never released.

The garbage collector must not end a critical section that has dropped its lock object. But a program may leave each of
its locks to expire, and must not run out of memory for that.
"""

import threading
from collections.abc import Sequence
from contextlib import suppress
from typing import Protocol
from weakref import WeakKeyDictionary, ref

from . import _claims
from ._grants import Grant, Grants
from ._native import Claim
from ._options import now_ms


class Pinner(Protocol):
    """The lock object of a pinned grant."""

    _grants: Grants
    _reentrant: bool
    _lock_only: bool

    @property
    def name(self) -> str: ...
    def _remove(self, grant: Grant) -> bool: ...


_RECENT = 64  # so many lost grants stay as they are, in the process and in each lock object
_RELEASE_MS = 5000  # for so long after a loss, the program's release may still report it

pinned: dict[Grant, Pinner] = {}
_unpinned_parts: dict[ref[Grant], Sequence[Claim]] = {}
_sweep_size = 2 * _RECENT
_lost_at_ms: WeakKeyDictionary[Grant, int] = WeakKeyDictionary()


def pin(grant: Grant, lock: Pinner) -> None:
    pinned[grant] = lock
    if len(pinned) >= _sweep_size:
        _sweep()


def _is_over(grant: Grant) -> bool:
    return not grant.joins and all(claim.lost for claim in grant.claims)


def log_unreleased_losses() -> None:
    """With lock_only, a program may leave a lock to expire on purpose, as with redis-py."""
    for grant, lock in dict(pinned).items():
        if (
            grant.joins
            or grant.is_part
            or lock._lock_only
            or not (grant.logs_loss and grant.is_held() and grant.is_lost())
        ):
            continue
        connection = grant.targets[0][0]
        if now_ms() - _lost_at_ms.setdefault(grant, now_ms()) >= _RELEASE_MS and not connection.closed:
            grant.logs_loss = False
            connection.meter().log.warning("the lock %r was lost, and its holder has not released it", lock.name)


def _sweep() -> None:
    """An unpinned grant lives as long as its lock object, whose release() still reports the loss."""
    global _sweep_size
    over = [grant for grant in dict(pinned) if _is_over(grant)][:-_RECENT]
    _release_collected_parts()
    _unpinned_parts.update({ref(grant): grant.claims for grant in over if grant.is_part})
    for lock in {pinned.pop(grant, None) for grant in over}:
        if lock is not None:
            _merge_lost(lock)
    _sweep_size = 2 * max(len(pinned), _RECENT)


def _release_collected_parts() -> None:
    """Freeing a lost member of `all` waits for the store, so the garbage collector must not be the one to do it."""
    claims = [claim for part in dict(_unpinned_parts) if part() is None for claim in _unpinned_parts.pop(part, ())]
    if claims:
        with suppress(RuntimeError):  # without a thread, they are freed here
            threading.Thread(target=_claims.undo, args=[claims], daemon=True).start()


def _merge_lost(lock: Pinner) -> None:
    """Turn an owner's old lost grants into levels of one. If they were dropped, a late release would end a live one."""
    over = [grant for grant in lock._grants.copy() if grant.pinned and not grant.is_part and _is_over(grant)]
    heirs: dict[object, Grant] = {}
    for grant in reversed(over[:-_RECENT]):
        heir = heirs.setdefault(None if grant.owner.has_ended() else grant.owner.runner, grant)
        if heir is not grant and lock._remove(grant):
            heir.depth += grant.depth
