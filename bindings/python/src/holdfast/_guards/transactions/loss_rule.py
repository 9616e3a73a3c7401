# SPDX-License-Identifier: MIT
"""Decides what becomes of work with a key that has seen the loss of its lock, and has ended normally."""

from __future__ import annotations

import os

from ..._errors import SerializationFailure
from ..._options import now_ms
from .steps import Flow


def apply(flow: Flow, name: str, work_began_ms: int) -> None:
    """Raise unless the work may commit."""
    if os.environ.get("HOLDFAST_COMMIT_AFTER_LOSS", "").strip().lower() in ("1", "true", "yes", "on"):
        return
    advice = "call it again"
    if _has_used_up_limit(flow, work_began_ms):
        advice = "it has used up its lease or max_hold, so give it more time"
    raise SerializationFailure(
        f"{name!r} is rolled back, because its work has seen the loss of its lock, and may have stopped early; "
        f"{advice}. If this program's work ends normally only when it is complete, set HOLDFAST_COMMIT_AFTER_LOSS=1"
    )


def _has_used_up_limit(flow: Flow, work_began_ms: int) -> bool:
    """A loss is signalled before the limit. Work that has mostly waited for its guard needs no more time."""
    held_ms, worked_ms = now_ms() - flow.started_ms, now_ms() - work_began_ms
    specs = [spec for grant in flow.grants for _, spec in grant.targets]
    limits = [limit for spec in specs for limit in (spec.lease_ms, spec.max_hold_ms) if limit]
    return any(held_ms >= 0.8 * limit and worked_ms >= limit / 2 for limit in limits)
