# SPDX-License-Identifier: MIT
"""Acquires a grant's claims, of which a reader may be inside another reader of the same name.

Such a reader cannot queue behind a writer, because that writer waits for the outer one. So if the store refuses it, it
shares the outer claim. Any other lock shares a claim that the caller's transaction has kept.
"""

import os
from collections.abc import Iterator
from contextlib import suppress
lazy import asyncio
lazy import signal

from . import _claims, _deadlock, _plain, _share, _system
from ._caller import runner
from ._connection import Connection
from ._errors import Busy, Deadlock, Unreachable
from ._grants import Grant
from ._native import Claim
from ._options import FOREVER, Deadline, Spec, decode_name

_OUTER_RUN_MS = 3000  # a job that has only started this process ends meanwhile


def acquire(grant: Grant, wait_ms: int, lock_only: bool) -> None:
    """After an exception some claims may be held, so the caller must undo them."""
    if _is_simple(grant):
        return _claims.acquire(grant.claims[0], wait_ms)
    deadline = Deadline(wait_ms)
    for claim, lease_ms in _plain.take_kept(grant):
        _renew(claim, lease_ms)
    for index, first_wait_ms in _nested_readers(grant, wait_ms):
        try:
            _claims.acquire(grant.claims[index], first_wait_ms)
        except (Busy, Unreachable) as refusal:
            _go_on_after(refusal, grant, index, wait_ms)
    if rest := _missing(grant):
        with _plain.Wait(grant, claim := _claims.as_one(rest), wait_ms, lock_only):
            _claims.acquire(claim, min(wait_ms, deadline.left_ms()))


async def acquire_async(grant: Grant, wait_ms: int, lock_only: bool) -> None:
    if _is_simple(grant):
        return await _claims.acquire_async(grant.claims[0], wait_ms)
    deadline = Deadline(wait_ms)
    for claim, lease_ms in _plain.take_kept(grant):
        await asyncio.to_thread(_renew, claim, lease_ms)
    for index, first_wait_ms in _nested_readers(grant, wait_ms):
        try:
            await _claims.acquire_async(grant.claims[index], first_wait_ms)
        except (Busy, Unreachable) as refusal:
            _go_on_after(refusal, grant, index, wait_ms)
    if rest := _missing(grant):
        with _plain.Wait(grant, claim := _claims.as_one(rest), wait_ms, lock_only):
            await _claims.acquire_async(claim, min(wait_ms, deadline.left_ms()))


def _is_simple(grant: Grant) -> bool:
    return len(grant.targets) == 1 and grant.targets[0][1].kind != "reader" and not _plain.has_frameworks()


def _renew(claim: Claim, lease_ms: int) -> None:
    with suppress(Unreachable):  # the block then has the rest of the last lease
        claim.renew(lease_ms)


def _missing(grant: Grant) -> list[Claim]:
    return [claim for claim in grant.claims if not claim.held]


def _nested_readers(grant: Grant, wait_ms: int) -> Iterator[tuple[int, int]]:
    """Yield the index of each nested reader of the grant, and how long it first waits for a claim of its own."""
    for index, (connection, spec) in enumerate(grant.targets):
        if spec.kind != "reader" or wait_ms == 0 or grant.claims[index].held:
            continue
        if _outer_readers(connection, spec, wait_ms):
            yield index, 0
        elif wait_ms == FOREVER and _is_under_run(spec):
            yield index, _OUTER_RUN_MS


def _outer_readers(connection: Connection, spec: Spec, wait_ms: int) -> list[Grant]:
    """Return the grants that an inner reader may share. A wait with a timeout shares only if it could not succeed."""
    grants = _deadlock.readers(connection, spec)
    if wait_ms != FOREVER:
        return [grant for grant in grants if _deadlock.waits_for_caller(grant)]
    return [grant for grant in grants if grant.owner.is_registered() or grant.owner.continues_in(runner())]


def _go_on_after(refusal: Exception, grant: Grant, index: int, wait_ms: int) -> None:
    """Share an outer claim, or raise if the wait could never end."""
    connection, spec = grant.targets[index]
    outers = _outer_readers(connection, spec, wait_ms)
    if any(_has_times_of(spec, outer) and _share_claim(outer, grant, index) for outer in outers):
        return
    if wait_ms != FOREVER or not isinstance(refusal, Busy):
        return
    name = decode_name(spec.name)
    if any(_deadlock.waits_for_caller(outer) for outer in outers):
        raise Deadlock(f"a writer of {name!r} waits for the caller's outer reader; give the inner one no time limits")
    if _is_under_run(spec) and _holder_waits_for_us(connection, spec):
        raise Deadlock(f"the outer 'holdfast run' holds {name!r} already; remove this reader")


def _has_times_of(inner: Spec, outer: Grant) -> bool:
    """Return whether the inner reader asks for no limit that the outer claim lacks."""
    its = outer.targets[0][1]
    return not inner.min_hold_ms and inner.lease_ms in (0, its.lease_ms) and inner.max_hold_ms in (0, its.max_hold_ms)


def _share_claim(outer: Grant, inner: Grant, index: int) -> bool:
    claims = inner.claims
    with outer.targets[0][0].mutex():
        share = _share.prepare(outer.claims[0])
        inner.claims = [*claims[:index], share, *claims[index + 1 :]]
        _share.begin(share)
    if outer.home is None:  # another thread is releasing it, and may not have seen the share
        _claims.undo([share])
        inner.claims = claims
    return inner.claims is not claims


def _is_under_run(spec: Spec) -> bool:
    return _system.HAS_COMMAND and os.environb.get(b"HOLDFAST_NAME") == spec.name


def _holder_waits_for_us(connection: Connection, spec: Spec) -> bool:
    """Return whether a holder of the name is an ancestor of this process, and waits for its end.

    An ancestor does not wait if a script has started this process in the background. Such a process ignores SIGINT.
    """
    host, pids = os.fsencode(os.uname().nodename), set()
    with suppress(Unreachable):
        pids = {holder[1] for _, holder in connection.client().grants(spec.name) if holder[0] == host}
    pid = os.getppid()
    with suppress(OSError):
        while pid not in pids:
            pid = int(_status(pid)[b"PPid"])
        return not _ignores_interrupt(os.getpid()) or _ignores_interrupt(pid)
    return False


def _ignores_interrupt(pid: int) -> bool:
    return bool(int(_status(pid)[b"SigIgn"], 16) >> (signal.SIGINT - 1) & 1)


def _status(pid: int) -> dict[bytes, bytes]:
    with open(f"/proc/{pid}/status", "rb") as file:
        return dict(line.partition(b":")[::2] for line in file)
