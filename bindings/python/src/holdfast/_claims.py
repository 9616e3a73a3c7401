# SPDX-License-Identifier: MIT
"""Acquires and releases the claims of one grant: one claim, or several for `all`.

hf_all() has no non-blocking form, so its algorithm is here: wait for one claim, and try the others. If one is busy,
release the rest and wait for that one. A caller that holds nothing while it waits cannot deadlock.
"""

from __future__ import annotations

import logging
import os
import threading
from collections.abc import Iterator, Sequence
from contextlib import suppress
from functools import partial

from . import _aio, _green, _share
from ._errors import Busy, Closed, Error, LockLost, Unreachable
from ._native import Claim
from ._options import Deadline, decode_name, now_ms

log = logging.getLogger("holdfast")

_PAUSE_DOUBLINGS = 6
_PAUSE_MAX_MS = 2000

_Failures = list[tuple[Claim, BaseException]]


class _Rounds(Deadline):
    """The order, the waits and the pauses of the attempts on several claims."""

    def __init__(self, claims: Sequence[Claim], wait_ms: int) -> None:
        super().__init__(wait_ms)
        self._claims = claims
        self._blocker = claims[0]
        self._pauses = 0
        self._granted_ms = now_ms()

    def attempts(self) -> Iterator[tuple[Claim, int]]:
        yield self._blocker, self.left_ms()
        self._granted_ms = now_ms()
        for claim in self._claims:
            if not claim.held:
                self._blocker = claim
                yield claim, 0
        if any(claim.lost for claim in self._claims):
            raise Busy("a member's lease ended while the other members were being acquired")

    def pause(self) -> float:
        """Return a random pause in seconds. The application's random generator is left alone.

        Rivals make each other's rounds fail until their pauses are longer than a round. The pause therefore grows in
        units of the time for which the last round held claims.
        """
        unit_ms = max(now_ms() - self._granted_ms, 1)
        units = 2 ** min(self._pauses, _PAUSE_DOUBLINGS) - 1
        pause_ms = min(units * unit_ms, _PAUSE_MAX_MS, self.left_ms())
        self._pauses += 1
        return pause_ms / 1000 * os.urandom(1)[0] / 255


def _acquire_one(claim: Claim, wait_ms: int) -> None:
    if _green.library():
        _green.run(claim, partial(claim.start_acquire, wait_ms))
    else:
        claim.acquire(wait_ms, threading.get_ident() == threading.main_thread().ident)


def _release_one(claim: Claim, result: bytes | None) -> None:
    if _green.library():
        _green.run(claim, partial(claim.start_release, result))
    else:
        claim.release(result)


def acquire(claims: Sequence[Claim], wait_ms: int) -> None:
    """After an exception some claims may be held, so the caller must undo() them."""
    if len(claims) == 1:
        _acquire_one(claims[0], wait_ms)
        return
    rounds = _Rounds(claims, wait_ms)
    while True:
        try:
            for claim, claim_wait_ms in rounds.attempts():
                _acquire_one(claim, claim_wait_ms)
            return
        except Busy:
            if not rounds.left_ms():
                raise
        undo(claims)
        _green.sleep(rounds.pause())


async def acquire_async(claims: Sequence[Claim], wait_ms: int) -> None:
    if len(claims) == 1:
        await _aio.run(claims[0], partial(claims[0].start_acquire, wait_ms))
        return
    rounds = _Rounds(claims, wait_ms)
    while True:
        try:
            for claim, claim_wait_ms in rounds.attempts():
                await _aio.run(claim, partial(claim.start_acquire, claim_wait_ms))
            return
        except Busy:
            if not rounds.left_ms():
                raise
        await undo_async(claims)
        await _aio.sleep(rounds.pause())


def release(claims: Sequence[Claim], result: bytes | None = None) -> None:
    """Release every held claim, even if one release fails or is interrupted.

    hf_left() rounds down, so a release may succeed after `lost` has reported a loss. That still counts as a loss.
    """
    failures: _Failures = []
    for claim in claims:
        try:
            if claim.lost and result is None:
                failures.append((claim, LockLost()))
            if claim.held and (last := _share.leave(claim)):
                _release_one(last, result)
        except BaseException as error:
            failures.append((claim, error))
    if failures:
        _raise_worst(failures, result)


async def release_async(claims: Sequence[Claim], result: bytes | None = None) -> None:
    failures: _Failures = []
    for claim in claims:
        try:
            if claim.lost and result is None:
                failures.append((claim, LockLost()))
            if claim.held and (last := _share.leave(claim)):
                await _aio.run(last, partial(last.start_release, result))
        except GeneratorExit:
            raise
        except BaseException as error:
            failures.append((claim, error))
    if failures:
        _raise_worst(failures, result)


def undo(claims: Sequence[Claim]) -> None:
    with suppress(Error):
        release(claims)


async def undo_async(claims: Sequence[Claim]) -> None:
    with suppress(Error):
        await release_async(claims)


def lost_error(name: str) -> LockLost:
    return LockLost(f"the lock {name!r} was lost before its release; another holder may have run at the same time")


def raise_unless_committed(error: Error, committed: bool) -> None:
    """An exception after the commit would invite a repeat of the work."""
    if not committed:
        raise error
    log.warning("the guarded transaction has committed, but: %s", error)


def _rank(error: BaseException) -> int:
    """An interruption comes first. A closed store comes before the loss that it causes."""
    return {Closed: 1, LockLost: 2}.get(type(error), 3) if isinstance(error, Error) else 0


def _raise_worst(failures: _Failures, result: bytes | None) -> None:
    """An undelivered release is no error: the work ran under the lock."""
    failures.sort(key=lambda failure: _rank(failure[1]))
    for claim, error in failures:
        if isinstance(error, LockLost):
            raise lost_error(decode_name(claim.name))
        if not isinstance(error, Unreachable) or result is not None:
            raise error
        log.warning("the release of %r is retried in the background: %s", decode_name(claim.name), error)
