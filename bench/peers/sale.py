#!/usr/bin/env python3
# SPDX-License-Identifier: MIT
"""Measures a flash sale on each store: Holdfast beside the locks that a user would take instead.

Four processes with 50 threads each want one name, or 100 names of unequal demand, and work for 1 ms under it. A proxy
delays each direction. The benchmark starts its own servers, and prints grants per second. See docs/reference/bench.md.

Servers, proxy and libraries are those of service.py, and Holdfast has its default lease. Grants are counted for 3 s,
after a second of warming up. The nth name has 1/n of the first one's demand (Zipf). The most popular name limits the
others, and the random choice makes that column vary by about a tenth. The longest wait is that for the one hot name.
"""

import argparse
import contextlib
import itertools
import statistics
import sys
from dataclasses import dataclass, field

sys.dont_write_bytecode = True

import service  # noqa: E402
from agents import Agent, Failed  # noqa: E402
from service import BASELINE, OURS, Library, ratio  # noqa: E402

STORES = ["postgresql", "pgbouncer", "mysql", "redis", "redlock", "zookeeper", "etcd"]
NOT_WAITING = (service.ROWS, "JdbcLockRegistry")  # they have no queue, and would show only their retry delay
PROCESSES = 4


@dataclass(frozen=True)
class Load:
    label: str
    processes: int
    threads: int
    names: int
    warm_up_ms: int
    ms: int


ALONE = Load("one thread alone", 1, 1, 1, 200, 1000)
HOT = Load("hot name", PROCESSES, 50, 1, 1000, 3000)
ZIPF = Load("Zipf names", PROCESSES, 50, 100, 1000, 3000)

numbers = itertools.count(1)


@dataclass
class Subject:
    """One library on one server. A library that fails is left out from then on."""

    name: str
    absent: str | None
    agents: list[Agent] = field(default_factory=list)
    rates: dict[Load, list[float]] = field(default_factory=dict)  # of each round
    longest_wait_s: float = 0  # for the hot name
    failed: int = 0

    def rate(self, load: Load) -> float | None:
        return None if self.absent else statistics.median(self.rates[load])

    def measure(self, load: Load, scale: float) -> None:
        prefix, ms, agents = f"sale-{next(numbers)}", round(load.ms * scale), self.agents[: load.processes]
        for agent in agents:
            agent.send("sale", prefix, load.threads, load.warm_up_ms, ms, load.names)
        counts, failed, waits_ns = zip(*(map(int, agent.receive()) for agent in agents), strict=True)
        self.rates.setdefault(load, []).append(sum(counts) * 1000 / ms)
        self.failed += sum(failed)
        if load == HOT:
            self.longest_wait_s = max(self.longest_wait_s, max(waits_ns) / 1e9)


def libraries(options: argparse.Namespace, store: str) -> list[Library]:
    """Advisory locks belong to a session, so they do not work behind a pooler. Redlock has no peer here."""
    found = service.libraries(options, store, ["defaults"], store not in ("pgbouncer", "redlock"))
    return [library for library in found if library.name not in NOT_WAITING]


def start(options: argparse.Namespace, library: Library, url: str, stack: contextlib.ExitStack) -> Subject:
    subject = Subject(library.name, library.absent)
    try:
        for _ in range(0 if library.absent else PROCESSES):
            agent = Agent(library.argv, url, options.folder / f"{library.name}.log", library.env)
            subject.agents.append(stack.enter_context(contextlib.closing(agent)))
            warm_up_s = service.WARM_UP_JAVA_S if library.argv[0] == "java" else service.WARM_UP_S
            agent.request("sale", f"warm-{next(numbers)}", 16, round(warm_up_s * 1000), 0, ZIPF.names)
    except (Failed, OSError) as error:
        subject.absent = str(error)
    return subject


def measure(options: argparse.Namespace, store: str) -> list[Subject]:
    with service.distant_server(options, store, options.fsync) as url, contextlib.ExitStack() as stack:
        subjects = [start(options, library, url, stack) for library in libraries(options, store)]
        for _, load, subject in itertools.product(range(options.rounds), (ALONE, HOT, ZIPF), subjects):
            try:
                if not subject.absent:
                    subject.measure(load, options.scale)
                    figure = f"{load.label}: {subject.rates[load][-1]:,.0f}"
                    print(f"{store}, {subject.name}, {figure}", file=sys.stderr, flush=True)
            except (Failed, OSError) as error:
                subject.absent = str(error)
    return subjects


def cells(subject: Subject) -> list[str]:
    rates = [f"{subject.rate(load):,.0f}" for load in (ALONE, HOT, ZIPF)]
    hot = ratio(subject.rate(HOT), subject.rate(ALONE))
    return [subject.name, subject.agents[0].version, *rates, hot, f"{subject.longest_wait_s:.1f}", str(subject.failed)]


def report(results: dict[str, list[Subject]]) -> None:
    lines = [
        ["", "", "", "one thread", "hot", "Zipf", "hot name against", "its longest", "failed"],
        ["store", "library", "version", "alone", "name", "names", "one thread", "wait, s", "calls"],
    ]
    rows = [(store, subject) for store, subjects in results.items() for subject in subjects]
    service.print_table(lines + [[store, *cells(subject)] for store, subject in rows if not subject.absent], 3)
    for store, subject in rows:
        if subject.absent:
            print(f"{store}, {subject.name}: left out: {subject.absent}")
    print()
    for store, load, text in ("pgbouncer", HOT, "A hot name behind PgBouncer"), ("mysql", ZIPF, "Zipf names on MySQL"):
        if store in results and "postgresql" in results:
            print(f"{text}: {ratio(results[store][0].rate(load), results['postgresql'][0].rate(load))} of PostgreSQL")


def main() -> None:
    parser = service.comparison_options(__doc__, STORES)
    parser.add_argument("--fsync", action="store_true", help="the servers sync each commit")
    options = service.prepare_comparison(parser, "sale")
    results = {store: measure(options, store) for store in options.stores}
    print(f"Grants per second with {options.delay:g} ms each way. Medians of {options.rounds} rounds.")
    report(results)
    if any(one.absent for subjects in results.values() for one in subjects if one.name in (OURS, BASELINE)):
        sys.exit("Holdfast itself failed")


if __name__ == "__main__":
    main()
