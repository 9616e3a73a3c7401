# SPDX-License-Identifier: MIT
"""Work with a key must not commit if it has seen the loss of its lock, even if it has ended normally."""

from typing import NoReturn

from ..._errors import SerializationFailure
from ..._options import now_ms
from .steps import Flow


def refuse_commit(flow: Flow, name: str, work_began_ms: int) -> NoReturn:
    advice = "call it again"
    if _has_used_up_limit(flow, work_began_ms):
        advice = "it has used up its lease or max_hold, so give it more time"
    raise SerializationFailure(
        f"{name!r} is rolled back, because its work has seen the loss of its lock, and may have stopped early; {advice}"
    )


def _has_used_up_limit(flow: Flow, work_began_ms: int) -> bool:
    """A loss is signalled before the limit. Work that has mostly waited for its guard needs no more time."""
    held_ms, worked_ms = now_ms() - flow.started_ms, now_ms() - work_began_ms
    specs = [spec for grant in flow.grants for _, spec in grant.targets]
    limits = [limit for spec in specs for limit in (spec.lease_ms, spec.max_hold_ms) if limit]
    return any(held_ms >= 0.8 * limit and worked_ms >= limit / 2 for limit in limits)
