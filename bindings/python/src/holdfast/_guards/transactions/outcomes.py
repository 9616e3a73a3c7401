# SPDX-License-Identifier: MIT
"""Counts transactions by how they end."""

from typing import TYPE_CHECKING

from ..._errors import Busy, Error, LockLost
from ..._metrics.meter import Meter
from ..doubt import is_in_doubt
from ..refusals import with_wrapped

if TYPE_CHECKING:
    from .steps import Flow


def count_refusal(meter: Meter, error: BaseException) -> bool:
    """Return whether the error means stale or busy. Of the calls that it passes, only the innermost counts it."""
    if not isinstance(error, (LockLost, Busy)):
        return _wraps_counted(error)
    if not error._is_counted:
        error._is_counted = True
        meter.count("transactions", "busy" if isinstance(error, Busy) else "stale")
    return True


def _wraps_counted(error: BaseException) -> bool:
    return any(isinstance(each.__cause__, Error) and each.__cause__._is_counted for each in with_wrapped(error))


def count_end(flow: Flow, error: BaseException | None) -> None:
    """A block in the application's transaction sees neither its commit nor its failure."""
    if error is not None and not flow.is_nested and is_in_doubt(error):
        flow.meter.count("transactions", "unknown")
    elif flow.outcome:
        flow.meter.count("transactions", flow.outcome)
    elif error is not None and not count_refusal(flow.meter, error) and not flow.is_nested:
        flow.meter.count("transactions", "stale" if flow.has_lost_lock else "failed")


def count_retry(flow: Flow, error: BaseException) -> None:
    if not count_refusal(flow.meter, error) and flow.has_lost_lock:
        flow.meter.count("transactions", "stale")
    flow.meter.count("transactions", "retried")
