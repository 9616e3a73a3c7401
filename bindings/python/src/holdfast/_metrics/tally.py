# SPDX-License-Identifier: MIT
"""Sums of figures, whose counters never fall and whose prefixes are bounded."""

from collections import Counter
from collections.abc import Iterable

from .metric_table import FAMILIES
from .prefixes import OTHER

Figures = Counter[tuple[str, str]]  # by family and the value of its label, or "". Times are in microseconds

GAUGES = {name for name, (kind, *_) in FAMILIES.items() if kind == "gauge"}
LONG_WAIT_US = 1_000_000

_PREFIXES_MAX = 20  # as many again are for long waits


class Tally:
    """The caller provides the mutex."""

    def __init__(self, counters: Figures | None = None) -> None:
        self.counters = counters or Figures()
        self._prefixes = {label for family, label in self.counters if family == "prefix_waits"} - {OTHER}

    def admit(self, prefix: str, has_waited_long: bool = False) -> str:
        """Return the label under which this prefix counts."""
        if prefix in self._prefixes:
            return prefix
        if prefix == OTHER or len(self._prefixes) >= _PREFIXES_MAX * (2 if has_waited_long else 1):
            return OTHER
        self._prefixes.add(prefix)
        self.counters["prefix_waits", prefix] = 0
        return prefix

    def follow(self, source: Figures, seen: Figures) -> Figures:
        """Add what the counters of `source` have gained over `seen`, and update `seen`. Return the source's gauges.

        Only gains are added, so what a prefix has put under "(other)" stays there when it gets its own series.
        """
        gains, gauges = source - seen, Figures()
        seen |= source
        for key, value in source.items():
            family, label = key
            if family.startswith("prefix_"):
                label = self.admit(label, gains["prefix_wait_seconds", label] >= LONG_WAIT_US)
            if family in GAUGES:
                gauges[family, label] += value
            else:
                self.counters[family, label] += gains[key]
        return gauges


def total_of(parts: Iterable[Figures]) -> Figures:
    """Clients linger at the same time, so of that gauge the largest counts."""
    total, linger = Figures(), ("linger_seconds", "")
    for part in parts:
        longest = max(total[linger], part[linger])
        total.update(part)
        total[linger] = longest
    return total


def counters_of(figures: Figures) -> Figures:
    return Figures({key: value for key, value in figures.items() if key[0] not in GAUGES})
