# SPDX-License-Identifier: MIT
"""Turns figures into the values and the text that a program gets."""

from collections.abc import Iterator
from typing import NamedTuple

from .metric_table import FAMILIES
from .prefixes import OTHER
from .tally import GAUGES, Figures

_NAMESPACE = "holdfast_client_"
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
    return tuple(_family(name, figures) for name in FAMILIES)


def metrics_of(figures: Figures) -> Metrics:
    families = families_of(figures)
    metrics = Metrics("".join(f"{line}\n" for family in families for line in _lines(family)) + "# EOF\n")
    metrics.families = families
    return metrics


def _family(name: str, figures: Figures) -> MetricFamily:
    kind, help_text, _, _ = FAMILIES[name]
    samples = _histogram(name, figures) if kind == "histogram" else _series(name, figures)
    return MetricFamily(_NAMESPACE + name, help_text, kind, tuple(samples))


def _series(name: str, figures: Figures) -> Iterator[MetricSample]:
    whole_name = _NAMESPACE + name + ("" if name in GAUGES else "_total")
    _, _, label, choices = FAMILIES[name]
    if label == "prefix":
        choices = sorted({OTHER, *(prefix for family, prefix in figures if family == "prefix_waits")})
    for choice in choices or [""]:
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
