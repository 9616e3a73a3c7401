# SPDX-License-Identifier: MIT
"""Turns figures into the values and the text that a program gets."""

from collections.abc import Iterator
from typing import NamedTuple

from .prefixes import OTHER
from .tally import GAUGES, Figures

_NAMESPACE = "holdfast_client_"
_HELP = {
    "held": "Grants held now.",
    "waiting": "Acquires in progress.",
    "unanswered_acquires": "Acquires in progress whose last request got no reply.",
    "unconfirmed_acquires": "Acquires in progress that wait for replicas.",
    "undelivered_releases": "Releases that have not reached the store yet.",
    "linger_seconds": "Time for which a minimum hold still needs this client.",
    "acquires": "Finished acquires.",
    "released": "Grants released.",
    "lost": "Grants lost before their release.",
    "renewed": "Leases renewed.",
    "requests": "Requests to the store. One renewal request covers many leases.",
    "unrecorded": "Runs and successes of jobs that could not be recorded.",
    "request_errors": "Requests to the store that failed.",
    "notifications": "Notifications received from the store.",
    "wait_seconds": "Time from the call of an acquire to its grant.",
    "hold_seconds": "Time from a grant to its release.",
    "transactions": "Transactions by outcome.",
    "take_overs": "Silent holders whose transaction this program has ended.",
    "prefix_waiting": "Callers that wait now, by the first part of the name.",
    "prefix_waits": "Finished waits, with any outcome.",
    "prefix_wait_seconds": "Time spent in finished waits.",
}
_LABELS = {
    "acquires": ("outcome", ["acquired", "reentered", "busy", "cancelled", "failed"]),
    "requests": ("operation", ["attempt", "release", "renew"]),
    "transactions": ("outcome", ["committed", "repeated", "stale", "busy", "retried", "unknown", "failed"]),
}
_HISTOGRAMS = ("wait_seconds", "hold_seconds")
_BUCKETS = range(7, 31)  # the bound of bucket i is 2**i microseconds
_ESCAPES = str.maketrans({"\\": r"\\", '"': r"\""})


class MetricSample(NamedTuple):
    """One series of a `MetricFamily`.

    Attributes:
        name: The whole name, such as "holdfast_client_acquires_total".
        labels: A dict such as {"outcome": "busy"}.
        value: A count, or a number of seconds.
    """

    name: str
    labels: dict[str, str]
    value: float


class MetricFamily(NamedTuple):
    """One metric with all its series.

    Attributes:
        name: The name without a suffix such as "_total", as in "holdfast_client_acquires".
        help: A sentence that describes the metric.
        type: "counter", "gauge" or "histogram".
        samples: A tuple of `MetricSample`.
    """

    name: str
    help: str
    type: str
    samples: tuple[MetricSample, ...]


class Metrics(str):
    """The figures of one moment. It is their text in the OpenMetrics format, and also has them as values.

    `holdfast.metrics()` and `Store.metrics()` return one. docs/reference/metrics.md lists the metrics.

    Attributes:
        families: A tuple of `MetricFamily`.
    """

    families: tuple[MetricFamily, ...]

    def value(self, name: str, **labels: str) -> float:
        """Return the value of the series with this `name` and exactly these `labels`, or raise KeyError.

        For example, `value("holdfast_client_transactions_total", outcome="stale")`.
        """
        for family in self.families:
            for sample in family.samples:
                if sample.name == name and sample.labels == labels:
                    return sample.value
        raise KeyError(f"there is no series {name}{_labels_text(labels)}; print the metrics to see them all")


def families_of(figures: Figures) -> tuple[MetricFamily, ...]:
    return tuple(_family(name, figures) for name in _HELP)


def metrics_of(figures: Figures) -> Metrics:
    families = families_of(figures)
    metrics = Metrics("".join(f"{line}\n" for family in families for line in _lines(family)) + "# EOF\n")
    metrics.families = families
    return metrics


def _family(name: str, figures: Figures) -> MetricFamily:
    kind = "histogram" if name in _HISTOGRAMS else "gauge" if name in GAUGES else "counter"
    samples = _histogram(name, figures) if kind == "histogram" else _series(name, figures)
    return MetricFamily(_NAMESPACE + name, _HELP[name], kind, tuple(samples))


def _series(name: str, figures: Figures) -> Iterator[MetricSample]:
    whole_name = _NAMESPACE + name + ("" if name in GAUGES else "_total")
    label, choices = _LABELS.get(name, ("", [""]))
    if name.startswith("prefix_"):
        label, choices = "prefix", sorted({OTHER, *(prefix for family, prefix in figures if family == "prefix_waits")})
    for choice in choices:
        value = figures[name, choice] / 1e6 if name.endswith("_seconds") else figures[name, choice]
        yield MetricSample(whole_name, {label: choice} if label else {}, value)


def _histogram(name: str, figures: Figures) -> Iterator[MetricSample]:
    whole_name, count = _NAMESPACE + name, figures[name, "count"]
    below = sum(figures[name, str(index)] for index in range(_BUCKETS.start))
    for index in _BUCKETS:
        below += figures[name, str(index)]
        yield MetricSample(f"{whole_name}_bucket", {"le": f"{2**index / 1e6:.6f}"}, below)
    yield MetricSample(f"{whole_name}_bucket", {"le": "+Inf"}, count)
    yield MetricSample(f"{whole_name}_count", {}, count)
    yield MetricSample(f"{whole_name}_sum", {}, figures[name, "sum"] / 1e6)


def _lines(family: MetricFamily) -> Iterator[str]:
    yield f"# HELP {family.name} {family.help}"
    yield f"# TYPE {family.name} {family.type}"
    if family.name.endswith("_seconds"):
        yield f"# UNIT {family.name} seconds"
    for name, labels, value in family.samples:
        number = f"{value:.6f}" if isinstance(value, float) else value
        yield f"{name}{_labels_text(labels)} {number}"


def _labels_text(labels: dict[str, str]) -> str:
    pairs = ",".join(f'{label}="{value.translate(_ESCAPES)}"' for label, value in labels.items())
    return f"{{{pairs}}}" if pairs else ""
