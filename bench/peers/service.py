#!/usr/bin/env python3
# SPDX-License-Identifier: MIT
"""Measures a service's load on each store: Holdfast beside the locks that a user would take instead.

Many threads of one client lock a new name for each order, through a proxy that delays each direction. The benchmark
starts its own servers, with and without fsync, and prints pairs per second and their ratios.
See bench/README.md.

The servers are those of the tests, so the databases have 32 MB of buffers. SQLite has no server and no proxy. After
warming up, the libraries alternate in rounds with 1 and with 64 threads, of which the median counts. Last, each runs
once with 512 threads. A rate is the successful pairs divided by the time until the last thread has finished.

All libraries keep their defaults. Holdfast also holds 100 other locks with a lease of 3 s, and "lost locks" is the most
that one measurement lost. The locks by hand and Spring's JdbcLockRegistry have a pool of 10 connections, and neither
renewal nor fence. An order does no work while it holds its lock, which favours advisory locks.

Client, proxy and server share the machine. --delay 0 shows the processor's cost, which the delay otherwise hides. A JVM
has not finished compiling after its 2 s of warming up, and --scale gives it longer.
"""

import argparse
import contextlib
import itertools
import json
import os
import re
import shutil
import statistics
import subprocess
import sys
import time
from collections.abc import Iterator
from dataclasses import asdict, dataclass, field
from pathlib import Path

sys.dont_write_bytecode = True

import servers  # noqa: E402
from agents import Agent, Failed  # noqa: E402

HERE = Path(__file__).resolve().parent
STORES = ["postgresql", "mysql", "redis", "zookeeper", "etcd", "sqlite"]
OURS, BASELINE, ROWS = "Holdfast", "Holdfast, baseline", "INSERT and DELETE"
CURATOR = ["curator-recipes", "curator-framework", "curator-client", "zookeeper", "guava", "slf4j-nop", "slf4j-api"]
FETCHED = {"postgresql": "spring", "mysql": "spring", "redis": "redisson", "etcd": "etcd-mutex"}

# The seconds of one measurement. Holdfast's overload lasts as long as its lease, so that a late renewal loses a lock.
WARM_UP_S, WARM_UP_JAVA_S = 0.2, 2.0
ROUND_S = {1: 0.25, 64: 0.7}
OVERLOAD_S, OVERLOAD_PEER_S = 3.0, 1.0

numbers = itertools.count(1)


@dataclass
class Library:
    name: str
    argv: list[str]
    env: dict[str, str] = field(default_factory=dict)
    absent: str | None = None


@dataclass
class Row:
    """The results of one library on one server."""

    name: str
    absent: str | None
    version: str = ""
    rates: dict[int, list[float]] = field(default_factory=dict)  # pairs per second of each round, by threads
    failed: int = 0
    lost: int | None = None

    def rate(self, threads: int) -> float | None:
        return None if self.absent else statistics.median(self.rates[threads])


@dataclass
class Group:
    store: str
    fsync: bool
    rows: list[Row]

    def title(self) -> str:
        return self.store + (", fsync" if self.fsync else "")

    def rate(self, name: str, threads: int) -> float | None:
        return next((row.rate(threads) for row in self.rows if row.name == name), None)


# ---- The libraries ---------------------------------------------------------------------------------------------------


def absence(options: argparse.Namespace, peer: str) -> str | None:
    """Returns why a library from a package registry is not available."""
    path = options.build / "interop" / peer
    if options.debian:
        return "not fetched"
    return None if (path / "ready").exists() else (path / "absent").read_text().strip()


def java(options: argparse.Namespace, name: str, main: str, jars: str, absent: str | None) -> Library:
    classes = options.folder / main
    if not absent and not classes.exists():
        sources = [HERE / "java" / "Agent.java", HERE / "java" / f"{main}.java"]
        subprocess.run(["javac", "-nowarn", "-proc:none", "-cp", jars, "-d", classes, *sources], check=True)
    return Library(name, ["java", "-Xmx512m", "-XX:+UseSerialGC", "-cp", f"{jars}:{classes}", main], absent=absent)


def peers(options: argparse.Namespace, store: str) -> list[Library]:
    if store == "sqlite":
        return []
    if store == "zookeeper":
        jars = ":".join(f"/usr/share/java/{name}.jar" for name in CURATOR)
        return [java(options, "Curator", "CuratorAgent", jars, None)]
    path, absent = options.build / "interop" / FETCHED[store], absence(options, FETCHED[store])
    if store == "etcd":
        return [Library("etcd's mutex", [f"{path}/agent"], absent=absent)]
    if store == "redis":
        return [java(options, "Redisson", "RedissonAgent", f"{path}/jars/*", absent)]
    by_hand = f"{options.build}/bench/peers/peers_orders_{store}"
    return [
        Library(ROWS, [by_hand, "rows"]),
        Library("advisory locks", [by_hand, "advisory"]),
        java(options, "JdbcLockRegistry", "SpringAgent", f"{path}/jars/*", absent),
    ]


def libraries(options: argparse.Namespace, store: str, arguments: list[str], with_peers: bool) -> list[Library]:
    """Holdfast is first: the ratios refer to it, and it creates the folder that Curator's URL names."""
    own = [f"{options.build}/bench/peers/peers_orders_holdfast", *arguments]
    baseline = [Library(BASELINE, own, {"LD_LIBRARY_PATH": str(options.baseline)})] if options.baseline else []
    return [Library(OURS, own), *baseline, *(peers(options, store) if with_peers and not options.alone else [])]


# ---- Measuring -------------------------------------------------------------------------------------------------------


@contextlib.contextmanager
def distant_server(options: argparse.Namespace, store: str, fsync: bool) -> Iterator[str]:
    """Yields the URL of a new store with each server behind a proxy. SQLite has neither."""
    if store == "sqlite":
        yield f"sqlite://{options.folder}/locks.db"
        return
    proxy, delay_us = f"{options.build}/bench/peers/peers_delay_proxy", round(options.delay * 1000)
    with contextlib.ExitStack() as stack:
        url = stack.enter_context(servers.private(options.build, store, fsync, options.folder))

        def far_port(port: re.Match[str]) -> str:
            return str(stack.enter_context(servers.delayed(proxy, int(port[0]), delay_us, sleep=True)))

        yield re.sub(r"(?<=:)\d+", far_port, url)


class Subject:
    """One library on one server. A library that fails is left out from then on."""

    def __init__(self, options: argparse.Namespace, library: Library, url: str, log: Path) -> None:
        self.row, self.scale = Row(library.name, library.absent), options.scale
        self.agent: Agent | None = None
        if library.absent:
            return
        with self.leaving_out():
            self.agent = Agent(library.argv, url, log, library.env)
            self.row.version = self.agent.version
            self.orders(64, WARM_UP_JAVA_S if library.argv[0] == "java" else WARM_UP_S)

    @contextlib.contextmanager
    def leaving_out(self) -> Iterator[None]:
        try:
            yield
        except (Failed, OSError) as error:
            self.row.absent = str(error)

    def orders(self, threads: int, seconds: float) -> float:
        assert self.agent
        reply = self.agent.request("orders", f"order-{next(numbers)}", threads, round(seconds * self.scale * 1000))
        pairs, nanoseconds, failed, lost = map(int, reply)
        self.row.failed += failed
        if lost >= 0:
            self.row.lost = max(self.row.lost or 0, lost)
        return pairs * 1e9 / nanoseconds

    def measure(self, threads: int, seconds: float) -> None:
        if not self.row.absent:
            with self.leaving_out():
                self.row.rates.setdefault(threads, []).append(self.orders(threads, seconds))

    def close(self) -> None:
        if self.agent:
            self.agent.close()


def measure(options: argparse.Namespace, store: str, fsync: bool) -> Group:
    """The overloads come last, because the work that one leaves to the server would disturb the other rounds."""
    group = Group(store, fsync, [])
    print(f"measuring {group.title()}", file=sys.stderr, flush=True)
    with distant_server(options, store, fsync) as url, contextlib.ExitStack() as stack:
        subjects = []
        for library in libraries(options, store, [], True):
            log = options.folder / f"{group.title()}, {library.name}.log"
            subjects.append(stack.enter_context(contextlib.closing(Subject(options, library, url, log))))
        for _, (threads, seconds), subject in itertools.product(range(options.rounds), ROUND_S.items(), subjects):
            subject.measure(threads, seconds)
        for subject in subjects:
            subject.measure(512, OVERLOAD_S if subject.row.name in (OURS, BASELINE) else OVERLOAD_PEER_S)
            subject.close()
            group.rows.append(subject.row)
    return group


# ---- The tables ------------------------------------------------------------------------------------------------------


def ratio(value: float | None, other: float | None) -> str:
    return f"{value / other:.2f}" if value is not None and other else "-"


def print_table(lines: list[list[str]], texts: int) -> None:
    """The first `texts` columns are aligned to the left."""
    widths = [max(map(len, column)) for column in zip(*lines)]
    print()
    for line in lines:
        cells = [text.ljust(widths[i]) if i < texts else text.rjust(widths[i]) for i, text in enumerate(line)]
        print("  ".join(cells).rstrip())


def print_rates(group: Group) -> None:
    lines = [[group.title(), "version", "1 thread", "64 threads", "512 threads", "failed calls", "lost locks"]]
    for row in group.rows:
        if not row.absent:
            rates = [f"{row.rate(n):,.0f} ({ratio(row.rate(n), group.rate(OURS, n))})" for n in row.rates]
            lines.append([row.name, row.version, *rates, str(row.failed), "-" if row.lost is None else str(row.lost)])
    print_table(lines, 2)
    for row in group.rows:
        if row.absent:
            print(f"{row.name}: left out: {row.absent}")
    sys.stdout.flush()


def print_ratios(groups: list[Group]) -> None:
    lines = [
        ["", "64 threads", "512 threads", "failed", "lost locks", "64 threads against", "1 thread against"],
        [OURS, "against 1", "against 64", "calls", "of 100", ROWS, "the baseline"],
    ]
    for group in groups:
        ours = group.rows[0]
        if not ours.absent:
            scaling = [ratio(ours.rate(64), ours.rate(1)), ratio(ours.rate(512), ours.rate(64))]
            others = [ratio(ours.rate(64), group.rate(ROWS, 64)), ratio(ours.rate(1), group.rate(BASELINE, 1))]
            lines.append([group.title(), *scaling, str(ours.failed), str(ours.lost), *others])
    print_table(lines, 1)


# ---- The command line ------------------------------------------------------------------------------------------------


def store_names(text: str, known: list[str]) -> list[str]:
    unknown = set(text.split(",")) - set(known)
    if unknown:
        raise argparse.ArgumentTypeError(f"unknown store {', '.join(sorted(unknown))}; one of: {', '.join(known)}")
    return list(dict.fromkeys(text.split(",")))


def folder_with(name: str, text: str) -> Path:
    if not Path(text, name).exists():
        raise argparse.ArgumentTypeError(f"{text} has no {name}")
    return Path(text).resolve()


def server_options(description: str, stores: list[str]) -> argparse.ArgumentParser:
    """Those that distant_server() needs."""
    parser = argparse.ArgumentParser(description=description, formatter_class=argparse.RawDescriptionHelpFormatter)
    add = parser.add_argument
    add("build", type=lambda text: folder_with("tests/lib/with_store", text), help="a build with tests and benchmarks")
    add("--stores", type=lambda text: store_names(text, stores), default=stores, help=f"default: {','.join(stores)}")
    add("--delay", metavar="MS", type=float, default=2, help="in each direction (default: 2)")
    return parser


def comparison_options(description: str, stores: list[str]) -> argparse.ArgumentParser:
    parser = server_options(description, stores)
    add = parser.add_argument
    add(
        "--baseline",
        metavar="FOLDER",
        type=lambda text: folder_with("libholdfast.so.0", text),
        help="also measure the libholdfast.so.0 in FOLDER",
    )
    add("--debian", action="store_true", help="use only the libraries that Debian packages")
    add("--alone", action="store_true", help="measure no other libraries")
    add("--rounds", type=int, default=3, help="each result is their median (default: 3)")
    add("--scale", type=float, default=1, help="multiplies the time of each measurement")
    return parser


def speed_up_zookeeper(folder: Path) -> None:
    """The tests' ZooKeeper has no optimising compiler, and too small a heap for this many names."""
    (folder / "zookeeper.options").write_text("-Xmx1g\n")
    os.environ["HF_ZK_JIT"] = f"@{folder}/zookeeper.options"


def prepare_servers(options: argparse.Namespace, folder: str) -> None:
    if options.delay < 0:
        sys.exit("--delay must not be negative")
    options.folder = Path(os.environ.get("HF_TEST_DIR", options.build / "bench" / "peers")).resolve() / folder
    shutil.rmtree(options.folder, ignore_errors=True)
    options.folder.mkdir(parents=True)
    speed_up_zookeeper(options.folder)
    os.environ.pop("HOLDFAST_TRACE", None)


def prepare_comparison(parser: argparse.ArgumentParser, folder: str) -> argparse.Namespace:
    options = parser.parse_args()
    if options.rounds < 1 or options.scale <= 0:
        parser.error("--rounds and --scale must be above 0")
    prepare_servers(options, folder)
    fetched = sorted({FETCHED[store] for store in options.stores if store in FETCHED})
    if fetched and not options.debian and not options.alone:
        fetch = HERE.parents[1] / "tests/compat/interop/fetch"
        subprocess.run([fetch, options.build / "interop", *fetched], stdout=sys.stderr, check=True)
    return options


def main() -> None:
    parser = comparison_options(__doc__, STORES)
    parser.add_argument("--fsync", choices=["no", "yes", "both"], default="both")
    parser.add_argument("--json", metavar="FILE", type=argparse.FileType("w"), help="also write the results to FILE")
    options = prepare_comparison(parser, "service")
    began, groups = time.monotonic(), []
    print(f"Pairs per second with {options.delay:g} ms each way. Ratios to Holdfast are in parentheses.", flush=True)
    for store in options.stores:
        modes = {"no": [False], "yes": [True], "both": [False, True]}["no" if store == "sqlite" else options.fsync]
        for fsync in modes:
            groups.append(measure(options, store, fsync))
            print_rates(groups[-1])
    print_ratios(groups)
    print(f"\nOne run of {time.monotonic() - began:.0f} s. The reasons of failed calls are in {options.folder}.")
    if options.json:
        with options.json as file:
            json.dump([asdict(group) for group in groups], file, indent=1)
    if any(row.absent for group in groups for row in group.rows if row.name in (OURS, BASELINE)):
        sys.exit("Holdfast itself failed")


if __name__ == "__main__":
    main()
