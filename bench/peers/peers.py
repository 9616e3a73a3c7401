# SPDX-License-Identifier: MIT
"""Compares Holdfast with other lock libraries on the same servers, in one run.

    bench/peers/run BUILD [--debian] [options]        (it prepares the other libraries, and starts this script)

Each store gets new servers, and its libraries alternate in each round. A library has two agent processes for all its
rounds. A result is the median of the rounds, and is printed with its ratio to Holdfast's.

Each agent uses its library as the documentation does, with the default retry delays, leases and renewal. It takes the
times itself, after warming up. On a real network the round trips dominate, so the libraries come closer together.

  memory        growth of the process for each of 1,000 held locks; a garbage collector can hide it
  uncontended   one owner acquires and releases a free lock
  pause         one acquire after 15 ms of idleness; for INSERT and DELETE, that is one bare commit
  many          many new names are acquired, and then released
  reentry       an owner acquires a lock that it holds
  handoff       from the call of release until acquire returns in a process that already waits; the holder releases
                after a random time, and a library that admits the waiter earlier is left out
  herd          two processes with 25 owners each want one lock
  idle          the server's requests while 20 owners wait
  server        Redis's own time for a pair, by INFO commandstats, with 500 recorded pairs in one pipeline
  full          64 connections replay recorded pairs, each with one command in flight, or with 16 pairs if pipelined
  delay         a hand-over to a waiter that is 1 ms away in each direction; the holder is next to the server

An acquire does not provide the same in every library:

                          renewed      reports a loss   fence             waits by
  Holdfast                yes          yes              yes               message or watch
  by hand, bsm/redislock  no           no               no                polling, 25 to 75 ms
  redis-py                no           no               no                polling, 100 ms
  node-redlock            no           no               no                polling, 200 ms and jitter
  redsync                 no           no               no                polling, 50 to 250 ms
  Redisson's RLock        yes          no               RFencedLock only  message
  rueidislock             yes          yes              no                invalidation of a client-side cache
  Curator, Kazoo, etcd    as session   session events   sequence number   watch
  flock(2)                no lease     cannot happen    no                the kernel's queue
"""
import argparse
import contextlib
import json
import os
import statistics
import sys
import time
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

import scenarios
import servers
import service
from agents import Agent, Failed

HERE = os.path.dirname(os.path.abspath(__file__))
PYTHON = [sys.executable, "-B", os.path.join(HERE, "python", "agent.py")]
JAVA = ["-Xmx256m", "-XX:+UseSerialGC"]

# Key, heading and unit of each column.
COLUMNS = [
    ("pair_us", "acquire + release", "us"),
    ("paused_us", "acquire after a pause", "us"),
    ("names_us", "new names, each", "us"),
    ("lock_bytes", "memory per lock", "bytes"),
    ("reentry_ns", "re-entry", "ns"),
    ("handoff_us", "hand-over", "us"),
    ("herd_us", "50 waiters, each", "us"),
    ("herd_requests", "50 waiters, each", "requests"),
    ("idle_requests", "20 idle waiters", "requests/s"),
]
SERVER_COLUMNS = [
    ("server_us", "server time of a pair", "us"),
    ("full_pairs", "full server", "pairs/s"),
    ("full_pipelined_pairs", "full server, pipelined", "pairs/s"),
    ("delayed_us", "hand-over, 1 ms each way", "us"),
]
# A shared processor changes its speed by half from one second to the next. These figures are those of the best round.
BEST = {"server_us": min, "full_pairs": max, "full_pipelined_pairs": max}


@dataclass
class Library:
    name: str
    argv: list[str] | None
    absent: str | None = None
    env: dict[str, str] | None = None
    query: str = ""
    url: str | None = None  # if it is not that of the group
    waits: bool = True


def fetched(options, folder, name, argv, env=None):
    """Describes a library from a package registry. Marker files in its folder show whether the fetch succeeded."""
    path = os.path.join(options.fetched, folder)
    if os.path.exists(os.path.join(path, "ready")):
        return Library(name, argv(path), env=env(path) if env else None)
    try:
        with open(os.path.join(path, "absent"), encoding="utf-8") as file:
            absent = file.read().strip()
    except OSError:
        absent = "not fetched"
    return Library(name, None, absent)


def own_agent(options: argparse.Namespace, name: str) -> list[str]:
    return [f"{options.build}/bench/peers/peers_agent_{name}"]


def holdfast(options: argparse.Namespace) -> list[Library]:
    """Holdfast is first in each group, because the ratios refer to it."""
    argv = own_agent(options, "holdfast")
    baselines = [Library("Holdfast, baseline", argv, env={"LD_LIBRARY_PATH": str(path)}) for path in options.baseline]
    return [Library("Holdfast", argv), *baselines]


def wanted(options, library):
    return not options.only or library.name.lower().startswith(tuple(options.only)) or library.name == "Holdfast"


class Group:
    """The libraries that are compared on one store."""

    def __init__(self, title, about, url, server, libraries, rounds=scenarios.ROUNDS):
        self.title, self.about, self.url, self.server = title, about, url, server
        self.libraries, self.rounds = libraries, rounds
        self.rows = []  # per library: name, version, and results or the reason for its absence

    def begin(self, options, library):
        row = {"name": library.name, "version": "", "absent": library.absent, "rounds": {}, "subject": None,
               "waits": library.waits}
        self.rows.append(row)
        if library.absent:
            return
        log = os.path.join(options.folder, library.name.split()[0].replace("/", "-") + ".log")

        def start_agent(url: str) -> Agent:
            return Agent(library.argv, url + library.query, log, library.env)

        try:
            agents = [start_agent(library.url or self.url) for _ in range(2)]
            row["version"] = agents[0].version
            row["subject"] = scenarios.Subject(library.name, agents, self.server, options, start_agent)
            self.measure(row, scenarios.warm)
        except (Failed, OSError) as error:
            self.leave_out(row, error)

    @staticmethod
    def leave_out(row, error):
        row["absent"], row["subject"] = str(error) or type(error).__name__, None

    def measure(self, row, scenario):
        for key, value in (scenario(row["subject"]) or {}).items():
            row["rounds"].setdefault(key, []).append(value)

    def round(self, name):
        for row in self.rows:
            if row["subject"] and (row["waits"] or name in scenarios.ALONE):
                try:
                    self.measure(row, self.rounds[name])
                except (Failed, OSError) as error:
                    self.leave_out(row, error)

    def end(self):
        for row in self.rows:
            subject = row.pop("subject")
            if subject:
                for agent in subject.agents:
                    agent.close()
            row["figures"] = {key: BEST.get(key, median)(values) for key, values in row.pop("rounds").items()}
        ours = self.rows[0]["figures"]
        for row in self.rows:
            row["ratios"] = {key: value / ours[key] for key, value in row["figures"].items()
                             if value is not None and ours.get(key)}


def median(values):
    present = [value for value in values if value is not None]
    return statistics.median(present) if present else None


def progress(options, text):
    if not options.quiet:
        print(text, file=sys.stderr, flush=True)


# Starts new servers of a store, with fsync or without, and returns their URL.
Start = Callable[[str, bool], str]


def on_redis(options: argparse.Namespace, start: Start) -> Group:
    url = start("redis", False)
    server = servers.Redis(url)
    libraries = [
        *holdfast(options),
        Library("Holdfast, layout=plain", own_agent(options, "holdfast"), query="?layout=plain"),
        Library("by hand (hiredis)", own_agent(options, "redis")),
        fetched(options, "redisson", "Redisson",
                lambda path: ["java", *JAVA, "-cp", f"{path}/jars/*:{path}/bench", "RedissonAgent"]),
        fetched(options, "redis-py", "redis-py", lambda path: [*PYTHON, "redis-py"],
                lambda path: {"PYTHONPATH": os.path.join(path, "modules")})
        if options.fetched else Library("redis-py", [*PYTHON, "redis-py"]),
        fetched(options, "node-redlock", "node-redlock", lambda path: ["node", os.path.join(HERE, "node", "agent.js")],
                lambda path: {"NODE_PATH": os.path.join(path, "node_modules")}),
        fetched(options, "go-locks", "redsync", lambda path: [f"{path}/agent", "redsync"]),
        fetched(options, "go-locks", "bsm/redislock", lambda path: [f"{path}/agent", "redislock"]),
        fetched(options, "rueidis", "rueidislock", lambda path: [f"{path}/agent", "rueidislock"]),
    ]
    about = f"{server.about}; a PING takes {server.trip_us():.0f} us"
    return Group("Redis", about, url, server, libraries, scenarios.REDIS_ROUNDS)


def on_redlock(options: argparse.Namespace, start: Start) -> Group:
    """A server on its client's core never waits for a wake-up, unlike on any network. So the clients get one core,
    and the servers that are asked one at a time get the others. Redlock's servers share all cores."""
    url, single = start("redlock", False), start("redlock", False)
    first, *others = sorted(os.sched_getaffinity(0))
    servers.pin_redis(single, set(others or [first]))
    one = single.split(",")[0].replace("redlock:", "redis:")
    libraries = [
        *holdfast(options),
        Library("one server", own_agent(options, "holdfast"), url=one, waits=False),
        Library("five in sequence", own_agent(options, "in_sequence"), url=single, waits=False),
    ]
    for library in libraries:
        library.argv = ["taskset", "-c", str(first), *library.argv]
    return Group("Redlock", "five servers, nothing is written to disk", url, None, libraries)


def on_zookeeper(options: argparse.Namespace, start: Start) -> Group:
    url = start("zookeeper", False)
    server = servers.ZooKeeper(url)
    path = ":".join([*(f"/usr/share/java/{name}.jar" for name in service.CURATOR), f"{options.folder}/classes"])
    others = [Library("Curator", ["java", *JAVA, "-cp", path, "CuratorAgent"]), Library("Kazoo", [*PYTHON, "kazoo"])]
    return Group("ZooKeeper", f"{server.about}, without fsync", url, server, holdfast(options) + others)


def on_etcd(options: argparse.Namespace, start: Start) -> Group:
    others = [
        Library("bare requests", own_agent(options, "etcd"), waits=False),
        fetched(options, "go-locks", "etcd's mutex", lambda path: [f"{path}/agent", "etcd"]),
    ]
    about = f"one server, {'with' if options.fsync else 'without'} fsync"
    return Group("etcd", about, start("etcd", options.fsync), None, holdfast(options) + others)


def on_database(options: argparse.Namespace, start: Start, title: str) -> Group:
    url = start(title.lower(), True)
    server = servers.Database(url)
    rows = Library(service.ROWS, own_agent(options, title.lower()), waits=False)
    return Group(title, server.about, url, server, [*holdfast(options), rows])


def on_machine(options: argparse.Namespace, _: Start) -> Group:
    path = options.folder / "files"
    path.mkdir()
    flock = Library("flock(2)", own_agent(options, "flock"), url=f"file://{path}")
    about = "Holdfast with its embedded store, flock(2) with a file for each name"
    return Group("One machine", about, f"sqlite://{path}/locks.db", None, [*holdfast(options), flock])


STORES: dict[str, Callable[[argparse.Namespace, Start], Group]] = {
    "redis": on_redis,
    "redlock": on_redlock,
    "zookeeper": on_zookeeper,
    "etcd": on_etcd,
    "postgresql": lambda options, start: on_database(options, start, "PostgreSQL"),
    "mysql": lambda options, start: on_database(options, start, "MySQL"),
    "sqlite": on_machine,
}


def run(options: argparse.Namespace, store: str) -> Group:
    with contextlib.ExitStack() as stack:

        def start(name: str, fsync: bool) -> str:
            return stack.enter_context(servers.private(options.build, name, fsync, options.folder))

        group = STORES[store](options, start)
        for library in group.libraries:
            if wanted(options, library):
                group.begin(options, library)
        for name in group.rounds:
            if options.scenario and name not in options.scenario:
                continue
            rounds = 1 if name in scenarios.ONCE else options.rounds
            for i in range(rounds):
                progress(options, f"{group.title}: {name}, round {i + 1} of {rounds}")
                group.round(name)
        group.end()
    return group


def show(value):
    if value is None:
        return "-"
    return f"{value:.0f}" if value >= 100 else f"{value:.1f}" if value >= 10 else f"{value:.2f}"


def cell(row, key):
    value = row["figures"].get(key)
    ratio = row["ratios"].get(key)
    return show(value) + (f" ({ratio:.2f})" if ratio is not None else "")


def print_table(group: Group, columns: list[tuple[str, str, str]]) -> None:
    used = [column for column in columns if any(row["figures"].get(column[0]) is not None for row in group.rows)]
    if not used:
        return
    lines = [["", ""] + [head for _, head, _ in used], ["", "version"] + [unit for _, _, unit in used]]
    present = [row for row in group.rows if not row["absent"]]
    lines += [[row["name"], row["version"]] + [cell(row, key) for key, _, _ in used] for row in present]
    service.print_table(lines, 2)


def print_group(group: Group) -> None:
    print(f"\n{group.title}: {group.about}")
    print_table(group, COLUMNS)
    print_table(group, SERVER_COLUMNS)
    for row in group.rows:
        if row["absent"]:
            print(f"{row['name']}: left out: {row['absent']}")


def options_read():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("build", help="a build with tests and benchmarks")
    parser.add_argument("--stores", type=lambda text: service.store_names(text, list(STORES)), default=list(STORES),
                        help=f"default: {','.join(STORES)}")
    parser.add_argument("--fsync", action="store_true", help="etcd syncs each commit, as the databases always do")
    parser.add_argument("--baseline", metavar="FOLDER", type=lambda text: service.folder_with("libholdfast.so.0", text),
                        action="append", default=[], help="also measure the libholdfast.so.0 in FOLDER")
    parser.add_argument("--folder", required=True, type=lambda text: Path(text).resolve(),
                        help="a fresh directory for logs and files")
    parser.add_argument("--fetched", default="", help="directory of the fetched libraries (default: Debian's only)")
    parser.add_argument("--only", type=lambda text: text.lower().split(","), help="comma-separated library names")
    parser.add_argument("--scenario", type=lambda text: text.split(","), help=",".join(scenarios.REDIS_ROUNDS))
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--quick", action="store_true", help="run one short round as a smoke test")
    parser.add_argument("--json", metavar="FILE", type=argparse.FileType("w"), help="also write the results to FILE")
    parser.add_argument("--quiet", action="store_true", help="do not print progress")
    options = parser.parse_args()
    unknown = set(options.scenario or ()) - set(scenarios.REDIS_ROUNDS)
    if unknown:
        parser.error(f"unknown scenario {', '.join(sorted(unknown))}; one of: {', '.join(scenarios.REDIS_ROUNDS)}")
    options.proxy = f"{options.build}/bench/peers/peers_delay_proxy"
    options.warm_ms, options.round_ms, options.names, options.idle_s = 2000, 600, 1000, 4
    options.handoffs, options.herd_turns = 12, 6
    if options.quick:
        options.rounds, options.warm_ms, options.round_ms, options.names, options.idle_s = 1, 50, 80, 50, 0.5
        options.handoffs, options.herd_turns = 4, 1
    return options


def main():
    options = options_read()
    began = time.monotonic()
    service.speed_up_zookeeper(options.folder)
    groups = [run(options, store) for store in options.stores]
    print("Ratios to Holdfast are in parentheses; lower is better, except for pairs/s."
          f" Medians of {options.rounds} rounds, one run of {time.monotonic() - began:.0f} s.")
    for group in groups:
        print_group(group)
    if options.json:
        with options.json as file:
            json.dump([{"store": group.title, "about": group.about, "rows": group.rows} for group in groups], file,
                      indent=1)
    if any(row["absent"] for group in groups for row in group.rows[:1]):
        sys.exit("Holdfast itself failed")


if __name__ == "__main__":
    main()
