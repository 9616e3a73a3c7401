# SPDX-License-Identifier: MIT
"""The sum of all meters of this process. A forked child begins at zero."""

import os
import threading
import weakref
from collections.abc import Callable
from functools import partial

from .._native import keep_last_figures
from .families import Metrics, metrics_of
from .meter import Meter
from .tally import Figures, Tally, total_of

_processes: dict[int, Process] = {}  # by id, because fork() may copy a locked mutex
_starters: list[Callable[[], object]] = []


class Process:
    def __init__(self) -> None:
        self.without_store = Meter()
        self._mutex = threading.RLock()
        self._tally = Tally()
        self._meters: dict[weakref.ref[object], tuple[Meter, weakref.ref[object]]] = {}  # by store
        self._seen = {self.without_store: Figures()}
        self._orphans: list[weakref.ref[object]] = []  # the collected stores whose last figures are not yet added

    def meter_of(self, store: object) -> Meter:
        with self._mutex:
            self._add_orphans()
            if weakref.ref(store) not in self._meters:
                self._add_meter(store)
            return self._meters[weakref.ref(store)][0]

    def read(self) -> Figures:
        with self._mutex:
            self._add_orphans()
            gauges = [self._tally.follow(meter.read(), seen) for meter, seen in self._seen.copy().items()]
            return total_of([*gauges, self._tally.counters])

    def _add_meter(self, store: object) -> None:
        """Both callbacks are native. In one that is written in Python, a signal handler's exception would be lost."""
        meter = Meter()
        self._seen[meter] = Figures()
        finalizer = weakref.ref(store, partial(keep_last_figures, meter))
        self._meters[weakref.ref(store, self._orphans.append)] = meter, finalizer

    def _add_orphans(self) -> None:
        while self._orphans:
            meter, _ = self._meters.pop(self._orphans.pop())
            meter.drop_client()
            self._tally.follow(meter.read(), self._seen.pop(meter))


def this_process() -> Process:
    pid = os.getpid()
    if pid not in _processes:
        _processes.setdefault(pid, Process())
        for start in _starters:
            start()
    return _processes[pid]


def at_first_use(start: Callable[[], object]) -> None:
    """Call `start` at least once in this process and in each forked child, as soon as that has figures."""
    _starters.append(start)
    if os.getpid() in _processes:
        start()


def metrics() -> Metrics:
    """Return the `Metrics` of this process: the sum of all its stores, closed ones too, and of the work without one.

    The call sends no request, and connects no lazy store. A forked child begins at zero. `holdfast.prometheus` sums
    the workers of a server. The commit of a transaction that you have begun yourself is not counted.
    """
    return metrics_of(this_process().read())
