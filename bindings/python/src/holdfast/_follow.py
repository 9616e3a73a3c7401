# SPDX-License-Identifier: MIT
"""Follows the holders of a name."""

from collections.abc import AsyncIterator, Iterator
from typing import NamedTuple
lazy import asyncio

from . import _aio, _green
from ._connection import Connection
from ._errors import Holder, Unreachable, parse_holder


class LockState(NamedTuple):
    """The state of a name, as `Store.watch()` has seen it.

    Attributes:
        known: Whether the store has answered. If it has not, the name may be held or free.
        holders: The name's holders. The tuple is empty if the name is free, or if its state is not known.
        claims: An id for each of the holders. Each acquire has a new id, even in the same process.
    """

    known: bool
    holders: tuple[Holder, ...] = ()
    claims: tuple[str, ...] = ()  # their ids, which differ for each acquire

    @property
    def holder(self) -> Holder | None:
        """The first of the holders, or None if there is none."""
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
