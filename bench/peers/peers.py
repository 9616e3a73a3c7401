# SPDX-License-Identifier: MIT
"""Compares Holdfast with other lock libraries on the same servers, in one run.

    peers.py --redis URL --zookeeper URL [options]        (bench/peers/run starts the servers and gives the URLs)

The libraries of a store alternate in each round. Each has two agent processes for the whole run. A result is the median
of the rounds, and is printed with its ratio to Holdfast's.
"""
import argparse
import json
import os
import statistics
import sys
import time

import scenarios
import servers
from agents import Agent, Failed

HERE = os.path.dirname(os.path.abspath(__file__))
JAVA = ["-Xmx256m", "-XX:+UseSerialGC"]

# Key, heading and unit of each column.
COLUMNS = [
    ("pair_us", "acquire + release", "us"),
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


class Library:
    def __init__(self, name, argv, absent=None, env=None, query=""):
        self.name, self.argv, self.absent, self.env, self.query = name, argv, absent, env, query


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


def classes(options):
    return os.path.join(options.folder, "classes")


def debian_jars():
    names = ["curator-recipes", "curator-framework", "curator-client", "zookeeper", "guava", "slf4j-nop", "slf4j-api"]
    return [f"/usr/share/java/{name}.jar" for name in names]


def libraries(options):
    """Returns the libraries by store. Holdfast is first in each list, because the ratios refer to it."""
    own, python = options.agent, [sys.executable, "-B", os.path.join(HERE, "python", "agent.py")]
    redis = [
        Library("Holdfast", [own, "holdfast"]),
        Library("Holdfast, layout=plain", [own, "holdfast"], query="?layout=plain"),
        *(Library("Holdfast, baseline", [own, "holdfast"], env={"LD_LIBRARY_PATH": path}) for path in options.baseline),
        Library("by hand (hiredis)", [own, "bare"]),
        fetched(options, "redisson", "Redisson",
                lambda path: ["java", *JAVA, "-cp", f"{path}/jars/*:{path}/bench", "RedissonAgent"]),
        fetched(options, "redis-py", "redis-py", lambda path: [*python, "redis-py"],
                lambda path: {"PYTHONPATH": os.path.join(path, "modules")})
        if options.fetched else Library("redis-py", [*python, "redis-py"]),
        fetched(options, "node-redlock", "node-redlock", lambda path: ["node", os.path.join(HERE, "node", "agent.js")],
                lambda path: {"NODE_PATH": os.path.join(path, "node_modules")}),
        fetched(options, "go-locks", "redsync", lambda path: [f"{path}/agent", "redsync"]),
        fetched(options, "go-locks", "bsm/redislock", lambda path: [f"{path}/agent", "redislock"]),
        fetched(options, "rueidis", "rueidislock", lambda path: [f"{path}/agent", "rueidislock"]),
    ]
    zookeeper = [
        Library("Holdfast", [own, "holdfast"]),
        Library("Curator", ["java", *JAVA, "-cp", ":".join([*debian_jars(), classes(options)]), "CuratorAgent"]),
        Library("Kazoo", [*python, "kazoo"]),
    ]
    etcd = fetched(options, "go-locks", "etcd's mutex", lambda path: [f"{path}/agent", "etcd"])
    machine = [Library("Holdfast", [own, "holdfast"]), Library("flock(2)", [own, "flock"])]
    return redis, zookeeper, etcd, machine


def wanted(options, library):
    return not options.only or library.name.lower().startswith(tuple(options.only)) or library.name == "Holdfast"


class Group:
    """The libraries that are compared on one store."""

    def __init__(self, title, server):
        self.title, self.server = title, server
        self.rows = []  # per library: name, version, and results or the reason for its absence

    def begin(self, options, library, url, server):
        row = {"name": library.name, "version": "", "absent": library.absent, "rounds": {}, "subject": None}
        self.rows.append(row)
        if library.absent:
            return
        log = os.path.join(options.folder, library.name.split()[0].replace("/", "-") + ".log")

        def start_agent(url: str) -> Agent:
            return Agent(library.argv, url + library.query, log, library.env)

        try:
            agents = [start_agent(url) for _ in range(2)]
            row["version"] = agents[0].version
            row["subject"] = scenarios.Subject(library.name, agents, server, options, start_agent)
            self.measure(row, scenarios.warm)
        except (Failed, OSError) as error:
            self.leave_out(row, error)

    @staticmethod
    def leave_out(row, error):
        row["absent"], row["subject"] = str(error) or type(error).__name__, None

    def measure(self, row, scenario):
        for key, value in (scenario(row["subject"]) or {}).items():
            row["rounds"].setdefault(key, []).append(value)

    def round(self, scenario):
        for row in self.rows:
            if row["subject"]:
                try:
                    self.measure(row, scenario)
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


def run(options, group, rounds_by_name=scenarios.ROUNDS):
    for scenario in scenarios.ONCE:
        progress(options, f"{group.title}: {scenario.__name__}")
        group.round(scenario)
    for name, scenario in rounds_by_name.items():
        if options.scenario and name not in options.scenario:
            continue
        rounds = 1 if name == "idle" else options.rounds
        for i in range(rounds):
            progress(options, f"{group.title}: {name}, round {i + 1} of {rounds}")
            group.round(scenario)
    group.end()


def make_redis(options, candidates):
    server = servers.Redis(options.redis)
    group = Group("Redis", f"{server.about}; a PING takes {server.trip_us():.0f} us")
    for library in filter(lambda one: wanted(options, one), candidates):
        group.begin(options, library, options.redis, server)
    run(options, group, scenarios.REDIS_ROUNDS)
    return group


def make_zookeeper(options, candidates, etcd):
    server = servers.ZooKeeper(options.zookeeper)
    group = Group("ZooKeeper, and etcd", f"{server.about}, data in the run's directory")
    for library in filter(lambda one: wanted(options, one), candidates):
        group.begin(options, library, options.zookeeper, server)
    other = None
    if wanted(options, etcd):
        try:
            other = None if etcd.absent else servers.Etcd(os.path.join(options.folder, "etcd"))
        except OSError as error:
            etcd.absent = f"no server: {error}"
        group.begin(options, etcd, other.url if other else "", None)
    run(options, group)
    if other:
        other.close()
    return group


def make_machine(options, candidates):
    group = Group("One machine", "Holdfast with its embedded store, flock(2) with a file for each name")
    path = os.path.join(options.folder, "files")
    os.makedirs(path, exist_ok=True)
    urls = [f"sqlite://{path}/locks.db", f"file://{path}"]
    for library, url in zip(candidates, urls):
        if wanted(options, library):
            group.begin(options, library, url, None)
    run(options, group)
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
    widths = [max(len(line[i]) for line in lines) for i in range(len(lines[0]))]
    print()
    for line in lines:
        print("  " + "  ".join(text.ljust(width) if i < 2 else text.rjust(width)
                               for i, (text, width) in enumerate(zip(line, widths))).rstrip())


def print_group(group: Group) -> None:
    print(f"\n{group.title}: {group.server}")
    print_table(group, COLUMNS)
    print_table(group, SERVER_COLUMNS)
    for row in group.rows:
        if row["absent"]:
            print(f"  {row['name']}: left out: {row['absent']}")


def open_output(name):
    """Opens the output file relative to the caller's directory, before the run, so that a bad path fails early."""
    try:
        return open(os.path.join(os.environ.get("HF_PEERS_FROM", ""), name), "w", encoding="utf-8")
    except OSError as error:
        raise argparse.ArgumentTypeError(str(error)) from error


def library_folder(name: str) -> str:
    path = os.path.join(os.environ.get("HF_PEERS_FROM", ""), name)
    if not os.path.exists(os.path.join(path, "libholdfast.so.0")):
        raise argparse.ArgumentTypeError(f"{path} has no libholdfast.so.0")
    return path


def options_read():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--redis", required=True, help="URL of a dedicated Redis server")
    parser.add_argument("--zookeeper", required=True, help="URL of a dedicated ZooKeeper server")
    parser.add_argument("--agent", required=True, help="the C agent (build/bench/peers/peers_agent)")
    parser.add_argument("--proxy", required=True, help="the proxy (build/bench/peers/peers_delay_proxy)")
    parser.add_argument("--baseline", metavar="FOLDER", type=library_folder, action="append", default=[],
                        help="also measure the libholdfast.so.0 in FOLDER on Redis")
    parser.add_argument("--folder", required=True, help="a fresh directory for logs and files")
    parser.add_argument("--fetched", default="", help="directory of the fetched libraries (default: Debian's only)")
    parser.add_argument("--only", type=lambda text: text.lower().split(","), help="comma-separated library names")
    parser.add_argument("--scenario", type=lambda text: text.split(","), help=",".join(scenarios.REDIS_ROUNDS))
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--quick", action="store_true", help="run one short round as a smoke test")
    parser.add_argument("--json", metavar="FILE", type=open_output, help="also write the results to FILE")
    parser.add_argument("--quiet", action="store_true", help="do not print progress")
    options = parser.parse_args()
    unknown = set(options.scenario or ()) - set(scenarios.REDIS_ROUNDS)
    if unknown:
        parser.error(f"unknown scenario {', '.join(sorted(unknown))}; one of: {', '.join(scenarios.REDIS_ROUNDS)}")
    options.warm_ms, options.round_ms, options.names, options.idle_s = 2000, 600, 1000, 4
    options.handoffs, options.herd_turns = 12, 6
    if options.quick:
        options.rounds, options.warm_ms, options.round_ms, options.names, options.idle_s = 1, 50, 80, 50, 0.5
        options.handoffs, options.herd_turns = 4, 1
    return options


def main():
    options = options_read()
    began = time.monotonic()
    redis, zookeeper, etcd, machine = libraries(options)
    groups = [make_redis(options, redis), make_zookeeper(options, zookeeper, etcd), make_machine(options, machine)]
    print("Ratios to Holdfast are in parentheses; lower is better, except for pairs/s."
          f" Medians of {options.rounds} rounds, one run of {time.monotonic() - began:.0f} s.")
    for group in groups:
        print_group(group)
    if options.json:
        with options.json as file:
            json.dump([{"store": group.title, "about": group.server, "rows": group.rows} for group in groups], file,
                      indent=1)
    if any(row["absent"] for group in groups for row in group.rows[:1]):
        sys.exit("Holdfast itself failed")


if __name__ == "__main__":
    main()
