# SPDX-License-Identifier: MIT
"""Asks PostgreSQL whether a lock's names have had a holder since the last reload of a session's objects.

Each holder writes a new version of the name's row. A cursor from before the lock still shows the version of that
moment: its xmin is its writer, and its xmax the next one. A reload's horizon is the oldest transaction that was still
running, so the reload has seen all that lower ids have written. Readers write no such version, so a name with their
marker always counts as held.
"""

from collections.abc import Sequence
from itertools import count

from ..drivers.database import Row
from ..refusals import raise_if_schema_error
from .ahead import Step
from .steps import Flow

_VERSIONS = (
    "SELECT string_agg(concat_ws(' ', name, xmin, xmax), ','), txid_snapshot_xmin(txid_current_snapshot()) "
    "FROM holdfast_guards WHERE name IN ('{}')"
)

_cursors = count()  # that of a lock which has failed stays open until its transaction ends

Version = tuple[int, int]  # xmin and xmax


async def lock_and_ask(flow: Flow, digests: Sequence[str], lock: Step, shares: bool) -> None:
    """Take the lock, and give the answer to the adapter."""
    if (horizon := flow.database.last_reload()) is None:
        await lock()
        return
    markers = [f"{digest}:" for digest in digests]
    query, cursor = _VERSIONS.format("', '".join([*digests, *markers])), f"holdfast_versions_{next(_cursors)}"
    if horizon:
        await _declare(flow, cursor, query)
    await lock()
    row = await flow.execute(query) or (None, 0)
    has_had_holder = True
    if horizon:
        old, new = _versions_in(await flow.execute(f"FETCH {cursor}")), _versions_in(row)
        await flow.execute(f"CLOSE {cursor}")
        has_seen_writers = all(name in new and _is_seen(old.get(name), new[name], horizon) for name in digests)
        has_had_holder = shares or not has_seen_writers or not new.keys().isdisjoint(markers)
    flow.database.note_holders(has_had_holder, int(row[1]))


async def _declare(flow: Flow, cursor: str, query: str) -> None:
    try:
        await flow.execute(f"DECLARE {cursor} NO SCROLL CURSOR FOR {query}")
    except Exception as error:
        raise_if_schema_error(error)
        raise


def _versions_in(row: Row | None) -> dict[str, Version]:
    items = map(str.split, row[0].split(",")) if row and row[0] else ()
    return {name: (int(xmin), int(xmax)) for name, xmin, xmax in items}


def _is_seen(old: Version | None, own: Version, horizon: int) -> bool:
    """Return whether the reload has seen the holder before this lock. A row has only the low 32 bits of an id."""
    if old is None:
        return own[1] == 0  # the lock has inserted the row. Had it met one, it would have left its id there
    return old[1] == own[0] and 0 < (horizon - old[0]) % 2**32 < 2**31
