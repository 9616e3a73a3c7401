# SPDX-License-Identifier: MIT
"""Gives Holdfast's metrics to the package prometheus_client, which you install yourself."""

import os
import sys
from collections.abc import Callable
from pathlib import Path

from prometheus_client import Metric

from ._errors import InvalidArgument, Unsupported
from ._metrics.families import MetricFamily, families_of
from ._metrics.process import this_process
from ._metrics.tally import Figures

__all__ = ["Collector"]


class Collector:
    """A collector with the figures of `holdfast.metrics()`. Make it when your application is imported, and register it.

    If $PROMETHEUS_MULTIPROC_DIR is set, it gives the sum of all processes that have a collector and share that folder.
    Each of them writes its figures there once a second, and when it exits. Its counters then stay, and its gauges
    vanish, so gunicorn needs no hooks, even with --preload. A worker that is killed, or that calls `os._exit()` itself,
    loses the counts of its last second. The limit on the number of prefixes applies to each worker.

    If all of gunicorn's sync workers wait for locks, none can answer a scrape. For that case, register a collector in a
    process of its own too, and serve it with `prometheus_client.start_http_server()`.

    Raises:
        InvalidArgument: That variable does not name a folder.
        Unsupported: That variable is set on Windows.
    """

    def __init__(self) -> None:
        folder = os.environ.get("PROMETHEUS_MULTIPROC_DIR") or os.environ.get("prometheus_multiproc_dir")  # noqa: SIM112
        self._read = _reader_of(Path(folder).resolve()) if folder else lambda: this_process().read()

    def describe(self) -> list[Metric]:
        """Return the metrics with zeros, from which a registry learns their names."""
        return list(map(_converted, families_of(Figures())))

    def collect(self) -> list[Metric]:
        """Return the metrics. This sends no request to a store."""
        return list(map(_converted, families_of(self._read())))


def _reader_of(folder: Path) -> Callable[[], Figures]:
    if sys.platform == "win32":
        raise Unsupported("Holdfast cannot sum the metrics of processes on Windows; unset PROMETHEUS_MULTIPROC_DIR")
    if not folder.is_dir():
        raise InvalidArgument(f"PROMETHEUS_MULTIPROC_DIR names {folder}, which is not a folder; create it first")
    from ._metrics import workers

    workers.share_in(folder)
    return lambda: workers.read_all(folder)


def _converted(family: MetricFamily) -> Metric:
    metric = Metric(family.name, family.help, family.type, "seconds" if family.name.endswith("_seconds") else "")
    for sample in family.samples:
        metric.add_sample(*sample)
    return metric
