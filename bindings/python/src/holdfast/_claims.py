# SPDX-License-Identifier: MIT
"""Acquires and releases the claims of one grant: one claim, or several for `all`."""

import logging
import threading
from collections.abc import Sequence
from contextlib import suppress
from functools import partial

from . import _aio, _green, _share
from ._errors import Closed, Error, LockLost, Unreachable
from ._metrics.meter import Meter
from ._metrics.process import this_process
from ._native import Claim
from ._options import decode_name

log = logging.getLogger("holdfast")

_Failures = list[tuple[Claim | None, BaseException]]  # None: of all claims together


def as_one(claims: Sequence[Claim]) -> Claim:
    return claims[0] if len(claims) == 1 else Claim.all(*claims)


def _can_go_together(claims: Sequence[Claim]) -> bool:
    return all(claim.held and not claim.lost and not _share.is_shared(claim) for claim in claims)


def _release_one(claim: Claim, result: bytes | None) -> None:
    if _green.library():
        _green.run(claim, partial(claim.start_release, result))
    else:
        claim.release(result)


def acquire(claim: Claim, wait_ms: int) -> None:
    """After an exception the claim or its members may be held, so the caller must undo() them."""
    if _green.library():
        _green.run(claim, partial(claim.start_acquire, wait_ms))
    else:
        claim.acquire(wait_ms, threading.get_ident() == threading.main_thread().ident)


async def acquire_async(claim: Claim, wait_ms: int) -> None:
    await _aio.run(claim, partial(claim.start_acquire, wait_ms))


def release(claims: Sequence[Claim], result: bytes | None = None) -> None:
    """Release every held claim, even if one release fails or is interrupted.

    hf_left() rounds down, so a release may succeed after `lost` has reported a loss. That still counts as a loss.
    """
    failures: _Failures = []
    try:
        if len(claims) > 1 and _can_go_together(claims):
            _release_one(Claim.for_release(*claims), None)
    except BaseException as error:
        failures.append((None, error))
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
    try:
        if len(claims) > 1 and _can_go_together(claims):
            together = Claim.for_release(*claims)
            await _aio.run(together, partial(together.start_release, None))
    except GeneratorExit:
        raise
    except BaseException as error:
        failures.append((None, error))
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


def raise_unless_committed(error: Error, committed: bool, meter: Meter) -> None:
    """An exception after the commit would invite a repeat of the work."""
    if not committed:
        raise error
    meter.log.warning("the guarded transaction has committed, but: %s", error)


def _rank(error: BaseException) -> int:
    """An interruption comes first. A closed store comes before the loss that it causes."""
    return {Closed: 1, LockLost: 2}.get(type(error), 3) if isinstance(error, Error) else 0


def _raise_worst(failures: _Failures, result: bytes | None) -> None:
    """An undelivered release is no error: the work ran under the lock."""
    failures.sort(key=lambda failure: _rank(failure[1]))
    for claim, error in failures:
        if isinstance(error, LockLost) and claim:
            raise lost_error(decode_name(claim.name))
        if not isinstance(error, Unreachable) or result is not None:
            raise error
        what = repr(decode_name(claim.name)) if claim else "a set of locks"
        this_process().without_store.log.warning("the release of %s is retried in the background: %s", what, error)
