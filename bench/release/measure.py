# SPDX-License-Identifier: MIT
"""Starts a server, and measures what one operation of a subject costs it."""

import os
import time
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager, suppress
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import NamedTuple

from subjects import Subject
from wire import Counter

import harness

WARM_UP = 10  # enough operations to connect, to load scripts and to prepare statements
COUNTED = 100  # enough that keepalives and sweeps vanish in the rounding


class Server(NamedTuple):
    url: str
    pid: int | None  # the ancestor of its processes; SQLite has none


class Counts(NamedTuple):
    requests: int
    statements: int = 0  # of SQL


class Times(NamedTuple):
    server_us: float
    elapsed_us: float


def children_of(pid: int) -> set[int]:
    children: set[int] = set()
    with suppress(OSError):  # a process or a thread may end at any time
        for thread in Path(f"/proc/{pid}/task").iterdir():
            with suppress(OSError):
                children.update(map(int, (thread / "children").read_text().split()))
    return children


def processor_ns(pid: int) -> dict[int, int]:
    """Returns the time of this process, and of each of its descendants."""
    times = {}
    with suppress(OSError):
        times[pid] = time.clock_gettime_ns(~pid << 3 | 2)  # Python lacks clock_getcpuclockid()
    for child in children_of(pid):
        times.update(processor_ns(child))
    return times


@contextmanager
def started(store: str, build: Path) -> Iterator[Server]:
    with TemporaryDirectory(dir=build) as folder:
        os.chmod(folder, 0o755)  # the server may run as another user
        if store == "sqlite":
            yield Server(f"sqlite://{folder}/locks.db", None)
            return
        others = children_of(os.getpid())
        with harness.server(store, build=build, cwd=folder) as url:
            (pid,) = children_of(os.getpid()) - others
            yield Server(url + "?durable=yes" * (store == "redlock"), pid)  # or its new servers would not vote yet


def count(start: Callable[[str], Subject], server: Server) -> Counts:
    if server.pid is None:
        return Counts(0)
    with closing(Counter(server.url)) as counter, closing(start(counter.url)) as subject:
        subject.repeat(WARM_UP)
        counter.messages.clear()
        operations = subject.repeat(COUNTED)
        _, requests, statements = map(sum, zip(*counter.messages, strict=True))
    return Counts(round(requests / operations), round(statements / operations))


def time_round(subject: Subject, server: Server, times: int) -> Times:
    pid = server.pid or subject.process.pid
    before, began_ns = processor_ns(pid), time.monotonic_ns()
    operations = subject.repeat(times)
    elapsed_ns = time.monotonic_ns() - began_ns
    spent_ns = sum(ns - before.get(process, 0) for process, ns in processor_ns(pid).items())
    return Times(spent_ns / operations / 1000, elapsed_ns / operations / 1000)
