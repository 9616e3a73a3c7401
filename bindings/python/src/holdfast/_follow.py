# SPDX-License-Identifier: MIT
"""Follows the holders of a name."""

from __future__ import annotations

from collections.abc import AsyncIterator, Iterator
from typing import NamedTuple

from . import _aio, _green
from ._connection import Connection
from ._errors import Holder, Unreachable, parse_holder


class LockState(NamedTuple):
    """What one look at the store has shown. Unless `known`, the store was silent, and the name may be held or free."""

    known: bool
    holders: tuple[Holder, ...] = ()
    claims: tuple[str, ...] = ()  # their ids, which differ for each acquire

    @property
    def holder(self) -> Holder | None:
        return self.holders[0] if self.holders else None


class LockStates:
    """The present state of a name, and then each change. Use it with `for` or `async for`."""

    def __init__(self, connection: Connection, name: bytes, interval: float) -> None:
        self._connection = connection
        self._name = name
        self._interval = interval

    def __iter__(self) -> Iterator[LockState]:
        last = None
        while True:
            if _differs(state := self._look(), last):
                yield (last := state)
            _green.sleep(self._interval)

    async def __aiter__(self) -> AsyncIterator[LockState]:
        import asyncio

        last = None
        while True:
            if _differs(state := await asyncio.to_thread(self._look), last):
                yield (last := state)
            await _aio.sleep(self._interval)

    def _look(self) -> LockState:
        try:
            grants = self._connection.client().grants(self._name)
        except Unreachable:
            return LockState(known=False)
        return LockState(True, tuple(parse_holder(holder) for _, holder in grants), tuple(claim for claim, _ in grants))


def _differs(state: LockState, last: LockState | None) -> bool:
    return last is None or (state.known, set(state.claims)) != (last.known, set(last.claims))
