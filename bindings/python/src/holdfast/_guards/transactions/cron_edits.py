# SPDX-License-Identifier: MIT
"""Finds the work that a job has done before its cron expression was edited, by the database's marks alone.

The library's rules (src/jobs/runs/edit.h) need a store's records. A mark has only its scheduled time.
"""

from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from typing import NamedTuple

from ..._options import now_ms
from ..drivers.database import Row
from ..refusals import raise_if_schema_error
from ..sql.mark import Mark, Period
from ..sql.statements import text_literal, to_bytes
from .steps import Flow

_INFIX = "#holdfast-period-cron-"
_LABEL = "%Y-%m-%dT%H:%M:%SZ"
_ON_TIME = timedelta(minutes=1)
_EARLY_MS = 30_000  # the last seconds before a period already belong to it
_DAY = timedelta(days=1)

_NOW = {"postgresql": "clock_timestamp()", "mysql": "UTC_TIMESTAMP(3)", "sqlite": "julianday()"}
_LOCKING = {"mysql": " LOCK IN SHARE MODE"}  # a plain read would fix the snapshot before the guard


class Labels(NamedTuple):
    """The scheduled times by which a late call judges its job's marks."""

    first: str  # a success counts from here on, and before the end
    end: str
    previous: str  # the expression's time before the call's own
    previous_first: str  # what `first` was for that time


def _time_of(period: Period) -> datetime:
    return datetime.strptime(period[0], _LABEL).replace(tzinfo=UTC)


def covering_labels(period: Period, offset_ms: int, period_at: Callable[[int], Period | None]) -> Labels | None:
    """Return the past times whose success counts for this period. The present expression has none but its own there.

    `period_at` gives the period of a call at a time of now_ms().
    """
    label, name, length_ms, ended_ms = period
    age = timedelta(milliseconds=length_ms + ended_ms + offset_ms)
    if not name.endswith((_INFIX + label).encode()) or age <= _ON_TIME:
        return None
    own = _time_of(period)
    before = period_at(now_ms() - length_ms - ended_ms - _EARLY_MS)
    previous = _time_of(before) if before else own
    may_have_moved_later = age > _DAY and previous < own - 2 * _DAY
    lead = _DAY if may_have_moved_later else timedelta()
    return Labels(*(at.strftime(_LABEL) for at in (own - lead, own + age, previous, previous - lead)))


async def covering_mark(flow: Flow, mark: Mark, labels: Labels) -> Mark:
    """Return the mark of the first success between the labels, or else the given one. Hold the row of any run."""
    job, infix, _ = mark.key.rpartition(_INFIX)
    if not infix:  # the key is a digest
        return mark
    dialect = flow.database.dialect
    names = Labels(*(text_literal(dialect, job + infix + label) for label in labels))
    row = await _query(
        flow,
        f"SELECT substr(name, length(name) - {len(labels.first) - 1}) FROM holdfast_done "
        f"WHERE name >= {names.first} AND name < {names.end} AND expires_at > {_NOW[dialect]} ORDER BY name LIMIT 1"
        + _LOCKING.get(dialect, ""),
    )
    key = job + infix + to_bytes(row[0]).decode() if row else mark.key
    return mark if key == mark.key or await _has_two_expressions(flow, names) else mark._replace(key=key)


async def _has_two_expressions(flow: Flow, names: Labels) -> bool:
    """Tell whether the previous time had its own success beside that of another expression."""
    row = await _query(
        flow,
        f"SELECT count(CASE WHEN name = {names.previous} THEN 1 END) AS own, count(*) AS total FROM holdfast_done "
        f"WHERE name >= {names.previous_first} AND name < {names.first}" + _LOCKING.get(flow.database.dialect, ""),
    )
    return row is not None and 0 < int(row[0]) < int(row[1])


async def _query(flow: Flow, sql: str) -> Row | None:
    try:
        return await flow.execute(sql)
    except Exception as error:
        raise_if_schema_error(error)
        raise
