# SPDX-License-Identifier: MIT
"""Waits for a mark that the store has not confirmed. The library tries again, but only while this process lives."""

from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager, contextmanager

from . import _aio, _green
from ._errors import InvalidArgument, StoreError
from ._native import Claim
from ._options import Deadline

PATIENCE_MS = 30_000
_PAUSE = 0.05


@contextmanager
def awaiting(claim: Claim, patience_ms: int) -> Iterator[None]:
    """Enclose the release that writes the mark. No mark can be written after the end of the lease."""
    deadline = Deadline(min(claim.left_ms, patience_ms))
    try:
        yield
    except StoreError as failure:
        while claim.retries_release and deadline.left_ms():
            _green.sleep(_PAUSE)
        _check(claim, failure)


@asynccontextmanager
async def awaiting_async(claim: Claim, patience_ms: int) -> AsyncIterator[None]:
    deadline = Deadline(min(claim.left_ms, patience_ms))
    try:
        yield
    except StoreError as failure:
        while claim.retries_release and deadline.left_ms():
            await _aio.sleep(_PAUSE)
        _check(claim, failure)


def _check(claim: Claim, failure: StoreError) -> None:
    try:
        claim.check_retried_release()
    except InvalidArgument, StoreError:  # there was no retry, or none has succeeded
        raise failure from None
