# SPDX-License-Identifier: MIT
"""The figures of one store in one process, or of the work that has no store."""

import os
import threading
from collections.abc import Iterable, Iterator
from contextlib import contextmanager

from .._errors import Error
from .._native import Client, steady_ns
from .prefixes import label_of
from .tally import LONG_WAIT_US, Figures, Tally, total_of
from .throttle import ThrottledLog


class Meter:
    def __init__(self) -> None:
        self.pid = os.getpid()
        self.client: Client | None = None
        self.last_figures: dict[tuple[str, str], int] = {}  # of a client that was collected while it was open
        self.log = ThrottledLog()
        self._mutex = threading.RLock()  # a signal handler or a finalizer may count too
        self._tally = Tally()
        self._seen = Figures()  # of the client
        self._waits: dict[object, tuple[set[str], int]] = {}  # the prefixes and the start of each
        self._openers: set[object] = set()

    def count(self, family: str, label: str = "") -> None:
        with self._mutex:
            self._tally.counters[family, label] += 1

    def begin_wait(self, waiter: object, names: Iterable[bytes]) -> None:
        self._waits[waiter] = set(map(label_of, names)), steady_ns()

    def end_wait(self, waiter: object, was_contest: bool = False, goes_on: bool = False) -> None:
        """`was_contest` says that the outcome is a grant or Busy. A second call does nothing."""
        if not (wait := self._waits.pop(waiter, None)):
            return
        prefixes, began_ns = wait
        tally, waited_us = self._tally, (steady_ns() - began_ns) // 1000
        with self._mutex:
            for label in {tally.admit(prefix, was_contest and waited_us >= LONG_WAIT_US) for prefix in prefixes}:
                tally.counters["prefix_waits", label] += not goes_on
                tally.counters["prefix_wait_seconds", label] += waited_us

    @contextmanager
    def opening(self, name: bytes) -> Iterator[None]:
        """Surround an acquire's wait for the store to open. If that succeeds, the C library counts the acquire."""
        waiter = object()
        try:
            self._openers.add(waiter)
            self.begin_wait(waiter, [name])
            yield
            self.end_wait(waiter, goes_on=True)
        except BaseException as error:
            self.count("acquires", "failed" if isinstance(error, Error) else "cancelled")
            raise
        finally:
            self._openers.discard(waiter)
            self.end_wait(waiter)

    def read(self) -> Figures:
        with self._mutex:
            of_client = self._follow_client()
            return total_of([of_client, self._own_gauges(), self._tally.counters.copy()])

    def drop_client(self) -> None:
        """Call this before the client is closed, which releases its grants and ends its waits."""
        with self._mutex:
            gauges = self._follow_client()
            self.client, self.last_figures = None, {}
            self._tally.counters["released", ""] += gauges["held", ""]
            self._tally.counters["acquires", "failed"] += gauges["waiting", ""]

    def _follow_client(self) -> Figures:
        client = self.client
        return self._tally.follow(Figures(client.figures() if client else self.last_figures), self._seen)

    def _own_gauges(self) -> Figures:
        gauges = Figures({("waiting", ""): len(self._openers)})
        if not self.client and self._tally.counters["request_errors", ""]:
            gauges["unanswered_acquires", ""] = len(self._openers)
        for prefixes, _ in self._waits.copy().values():
            gauges.update({("prefix_waiting", self._tally.admit(prefix)) for prefix in prefixes})
        return gauges
