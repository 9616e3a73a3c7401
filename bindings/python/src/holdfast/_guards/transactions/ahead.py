# SPDX-License-Identifier: MIT
"""Reloads an ORM's objects before a lock on MySQL, because a reload after it would open the transaction's snapshot.

src/guards/mysql/snapshots.md has the design.
"""

from collections.abc import Awaitable, Callable, Sequence
from itertools import batched
from typing import Any

from ..drivers.driver_state import DriverState
from ..refusals import forbids_savepoints, raise_if_schema_error

_SAVEPOINT = "SAVEPOINT holdfast_ahead"
_USES = "(SELECT uses FROM holdfast_guards WHERE name = '{}'{})"
_NAMES_IN_QUERY = 200
_HAS_HAD_READERS = 1 << 25  # they do not change the rest of `uses`

Step = Callable[[], Awaitable[object]]


async def load_and_lock(
    flow: Any, digests: Sequence[str], lock: Step, leave: Step | None = None, shared: Sequence[str] = ()
) -> None:
    """Take the lock, and set `flow.has_loaded` if the objects need no reload. `leave` precedes the lock's rollback."""
    flow.has_loaded = False
    if flow.database.dialect != "mysql" or isinstance(flow.database, DriverState) or not await _begin(flow):
        await lock()
        return
    for is_last in False, True:
        before, shared_before = await _read_uses(flow, digests), await _read_uses(flow, shared)
        has_loaded = await flow.call(flow.database.load_ahead, flow.objects)
        await flow.execute_quietly(f"ROLLBACK TO {_SAVEPOINT}")
        await lock()
        if not has_loaded:
            return
        after = await _read_uses(flow, digests, " LOCK IN SHARE MODE")
        shared_after = await _read_uses(flow, shared, " LOCK IN SHARE MODE")
        flow.has_loaded = all(map(_is_one_call, before, after)) and shared_after == shared_before
        if flow.has_loaded or is_last:
            return
        if leave:
            await leave()
        await flow.execute_quietly(f"ROLLBACK TO {_SAVEPOINT}")


async def _begin(flow: Any) -> bool:
    if not await flow.call(flow.database.can_load_ahead, flow.objects):
        return False
    try:
        await flow.execute_quietly(_SAVEPOINT)
    except Exception as error:
        if not forbids_savepoints(error):
            raise
        return False
    return True


async def _read_uses(flow: Any, digests: Sequence[str], locking: str = "") -> list[int]:
    uses: list[int] = []
    try:
        for some in batched(digests, _NAMES_IN_QUERY, strict=False):
            row = await flow.execute_quietly("SELECT " + ", ".join(_USES.format(each, locking) for each in some))
            uses += (int(each or 0) for each in row)
    except Exception as error:
        raise_if_schema_error(error)
        raise
    return uses


def _is_one_call(before: int, after: int) -> bool:
    if after & _HAS_HAD_READERS:
        return False
    return after >> 58 == ((before >> 58) + 1) % 31 and (after - before) % 2**24 == 1
