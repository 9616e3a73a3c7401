# SPDX-License-Identifier: MIT
"""The period of a job, before its call has a claim."""

from contextlib import closing

from ._guards.sql.mark import Period
from ._guards.transactions.steps import Flow
from ._lock import Lock
from ._native import Claim, Client
from ._options import FOREVER, Spec


def period_of(spec: Spec) -> Period | None:
    """Return the job's period. The library's calendar needs a handle, so this makes one in a `memory:` store."""
    with closing(Client("memory:", None, 0, 0)) as client:
        return Claim(client, spec).period


def limit_to_period(flow: Flow, lock: Lock, period: Period | None) -> None:
    """End the wait for a job's further lock with the period. Each period would otherwise add a waiter to a hung run."""
    if period and lock._wait_ms == FOREVER:
        flow.limit_by(max(-period[3], 0))
