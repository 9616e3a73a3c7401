# SPDX-License-Identifier: MIT
"""Measures the whole settlement of examples/spring: mybatis/ with Holdfast's guard, beside redisson/ without one.

Further programs have a transaction lock, and a plain SELECT ... FOR UPDATE.

Each order is locked, read and charged in one transaction of five statements. Redis and the database are behind proxies
that delay each direction. Each program first settles orders until its JVM has finished compiling. The programs have the
same settings, and take turns in each round. The tables have the median of the rounds. Afterwards the rows are checked:
each order is charged once, and no update of a balance is lost.
"""

import argparse
import contextlib
import os
import statistics
import subprocess
import sys
import time
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from urllib.parse import urlsplit

import servers

SCHEMA = Path(__file__).parents[2] / "examples/spring/schema.sql"
ACCOUNTS = 10_000
CENTS = 100
BALANCE = 10**12
MOST_ORDERS_PER_MS = 10
COMPILED = 0.05  # A JVM counts as warm if its compilers take less than this share of its processor time.
WARM_UP_MS = 5000
QUIET_TURNS = 4

Program = subprocess.Popen[str]


@dataclass(frozen=True)
class Version:
    label: str
    example: str
    arguments: tuple[str, ...]


# The last version of each list is the one that the others are compared with.
GUARDED = Version("store's lock, with a guard", "mybatis", ("cabinets.Load",))
RELEASE = Version("the release", "mybatis", ("cabinets.Load",))
BESIDE_RELEASE = [GUARDED, RELEASE]
VERSIONS = [
    Version("transaction lock", "mybatis", ("cabinets.TransactionLockLoad",)),
    Version("FOR UPDATE", "mybatis", ("cabinets.RowLockLoad",)),
    GUARDED,
    Version("Redisson, without a guard", "redisson", ("cabinets.Load",)),
]


@dataclass(frozen=True)
class Load:
    label: str
    threads: int
    accounts: int


ALONE = Load("different accounts", 1, ACCOUNTS)
CROWD = Load("different accounts", 64, ACCOUNTS)
LOADS = [ALONE, CROWD, Load("one hot account", 1, 1), Load("one hot account", 64, 1)]


@dataclass(frozen=True)
class Result:
    rate: float
    p99_ms: float
    redis_trips: float
    sql_trips: float
    compiling: float  # the compilers' share of the JVM's processor time
    processor_us: dict[str, float]  # for an order, by process


Results = dict[tuple[Load, Version], list[Result]]


def seconds_in(stat: str) -> float:
    fields = stat.rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def processor_seconds(pid: int) -> float:
    return seconds_in(Path(f"/proc/{pid}/stat").read_text())


def read_threads(pid: int, file: str) -> list[str]:
    texts = []
    for thread in Path(f"/proc/{pid}/task").iterdir():
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # the thread has ended
            texts.append((thread / file).read_text())
    return texts


def children(pid: int) -> list[int]:
    return [int(child) for text in read_threads(pid, "children") for child in text.split()]


def compiler_seconds(pid: int) -> float:
    """The JVM's own count is of elapsed time, which is far longer while the compilers share the cores with the load."""
    return sum(seconds_in(stat) for stat in read_threads(pid, "stat") if " CompilerThre)" in stat)


class Bench:
    """The servers and their orders."""

    def __init__(self, redis_url: str, database_url: str) -> None:
        self.redis = servers.Redis(redis_url)
        self.database = servers.Database(database_url)
        self.name = urlsplit(database_url).path[1:]
        self.settled = 0
        self.redis_pid = int(self.redis.info("process_id"))
        self.database_pid = int(Path(*self.sql("SELECT @@datadir, @@pid_file").strip().split("\t")).read_text())
        # Each kind of load has its own range of orders: the next open one, and the end of those that exist.
        self.orders = {ACCOUNTS: range(0), 1: range(10**9, 10**9)}
        self.sql(SCHEMA.read_text())
        self.insert("accounts", [f"({account}, {BALANCE})" for account in range(ACCOUNTS)])

    def sql(self, statements: str) -> str:
        return self.database.run(f"USE {self.name};\n{statements}")

    def insert(self, table: str, rows: list[str]) -> None:
        for start in range(0, len(rows), 3000):
            self.sql(f"INSERT INTO {table} VALUES {','.join(rows[start : start + 3000])}")

    def prepare(self, load: Load, ms: int) -> range:
        orders = self.orders[load.accounts]
        end = max(orders.stop, orders.start + ms * MOST_ORDERS_PER_MS + load.threads)
        self.insert("orders", [f"({i}, {i % load.accounts}, {CENTS}, 'open')" for i in range(orders.stop, end)])
        return range(orders.start, end)

    def processor_times(self, program: Program) -> dict[str, float]:
        return {
            "JVM": processor_seconds(program.pid),
            "agent": sum(processor_seconds(agent) for agent in children(program.pid)),
            "Redis": processor_seconds(self.redis_pid),
            "database": processor_seconds(self.database_pid),
        }

    def measure(self, program: Program, load: Load, ms: int) -> Result:
        assert program.stdin and program.stdout
        orders = self.prepare(load, ms)
        redis_before, sql_before = self.redis.requests(), self.database.requests()
        before, compiled_before = self.processor_times(program), compiler_seconds(program.pid)
        print(load.threads, ms, orders.start, orders.stop, load.accounts, file=program.stdin, flush=True)
        answer = next((line for line in program.stdout if line.startswith("result ")), None)
        if answer is None:
            raise SystemExit("a program has ended; see its errors above")
        after, compiled = self.processor_times(program), compiler_seconds(program.pid) - compiled_before
        _, count, seconds, p99_ms = answer.split()
        settled = int(count)
        redis_trips = self.redis.requests() - redis_before - self.redis.OWN_REQUESTS
        sql_trips = self.database.requests() - sql_before - self.database.OWN_REQUESTS
        self.orders[load.accounts] = orders[settled:]
        self.settled += settled
        return Result(
            rate=settled / float(seconds),
            p99_ms=float(p99_ms),
            redis_trips=redis_trips / settled,
            sql_trips=sql_trips / settled,
            compiling=compiled / max(after["JVM"] - before["JVM"], 0.01),
            processor_us={process: (after[process] - before[process]) * 1e6 / settled for process in after},
        )

    def warm_up(self, version: Version, program: Program, seconds: float) -> None:
        """Settles orders until the JVM has hardly compiled in several turns in a row, or for at most this long."""
        began = time.monotonic()
        for load in LOADS:  # a load that takes new paths later would make the JVM compile again
            self.measure(program, load, 1000)
        quiet_turns = 0
        while quiet_turns < QUIET_TURNS and time.monotonic() - began < seconds:
            result = self.measure(program, CROWD, WARM_UP_MS)
            quiet_turns = quiet_turns + 1 if result.compiling < COMPILED else 0
            progress = f"{result.rate:.0f} orders/s, {result.compiling:.0%} of the JVM for compiling"
            print(f"warming up {version.label}: {time.monotonic() - began:.0f} s, {progress}", file=sys.stderr)

    def check_rows(self) -> None:
        charges = "SELECT COUNT(*), COUNT(DISTINCT order_id) FROM charges"
        paid = f"SELECT SUM({BALANCE} - balance) DIV {CENTS} FROM accounts"
        counts = [int(word) for word in self.sql(f"{charges}; {paid}").split()]
        if counts != [self.settled] * 3:
            raise SystemExit(f"{self.settled} orders were settled, but charges, orders and payments are {counts}")


@contextlib.contextmanager
def started(version: Version, folder: Path, properties: dict[str, object]) -> Iterator[Program]:
    env = dict(os.environ)
    if version == RELEASE:
        folder /= "release"
        env["HOLDFAST_AGENT"] = str(folder / "holdfast")
    target = folder / "examples/spring" / version.example / "target"
    argv = ["setpriv", "--pdeathsig", "KILL", "java", "-Xmx512m", "-cp", f"{target}/classes:{target}/dependency/*"]
    argv += ["-XX:-UseDynamicNumberOfCompilerThreads"]  # a thread that ends would take its processor time with it
    argv += [*version.arguments, *(f"--{name}={value}" for name, value in properties.items())]
    with subprocess.Popen(argv, env=env, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as program:
        yield program


def start_all(stack: contextlib.ExitStack, options: argparse.Namespace) -> tuple[Bench, dict[Version, Program]]:
    folder = options.build / "spring-bench"
    proxy = str(options.build / "bench/peers/peers_delay_proxy")
    redis_url = stack.enter_context(servers.private(options.build, "redis", False, folder))
    database_url = stack.enter_context(servers.private(options.build, "mysql", False, folder))
    bench = Bench(redis_url, database_url)
    database = urlsplit(database_url)
    redis_port = stack.enter_context(servers.delayed(proxy, bench.redis.port, options.delay_us, sleep=True))
    sql_port = stack.enter_context(servers.delayed(proxy, database.port or 0, options.delay_us, sleep=True))
    # Without useLocalSessionState, Connector/J sends a query of its own before each write.
    driver = f"user={database.username}&sslMode=DISABLED&allowPublicKeyRetrieval=true&useLocalSessionState=true"
    properties: dict[str, object] = {
        "holdfast.url": f"redis://127.0.0.1:{redis_port}",
        "spring.data.redis.host": "127.0.0.1",
        "spring.data.redis.port": redis_port,
        "spring.datasource.url": f"jdbc:mysql://127.0.0.1:{sql_port}{database.path}?{driver}",
        "spring.datasource.hikari.maximum-pool-size": options.pool,
        "spring.datasource.hikari.transaction-isolation": "TRANSACTION_READ_COMMITTED",  # as in the published figures
        "spring.main.web-application-type": "none",
        "cabinets.statistics": "-",
        "logging.level.root": "error",
    }
    versions = BESIDE_RELEASE if options.release else VERSIONS
    return bench, {version: stack.enter_context(started(version, folder, properties)) for version in versions}


def median(rounds: list[Result], figure: str) -> float:
    return float(statistics.median(getattr(result, figure) for result in rounds))


def print_row(*cells: object) -> None:
    print("|", " | ".join(map(str, cells)), "|")


def report_rates(results: Results, baseline: Version) -> None:
    print_row("load", "threads", "lock", "orders/s", "ratio to the last (range of rounds)", "p99, ms")
    print_row("---", "--:", "---", "--:", "---", "--:")
    for (load, version), rounds in results.items():
        ratios = [ours.rate / theirs.rate for ours, theirs in zip(rounds, results[load, baseline], strict=True)]
        ratio = f"{statistics.median(ratios):.2f} ({min(ratios):.2f} to {max(ratios):.2f})"
        rate, p99_ms = f"{median(rounds, 'rate'):.1f}", f"{median(rounds, 'p99_ms'):.0f}"
        print_row(load.label, load.threads, version.label, rate, "" if version == baseline else ratio, p99_ms)


def report_costs(results: Results, versions: list[Version]) -> None:
    processes = list(results[CROWD, GUARDED][0].processor_us)
    print(f"\nThe processor time for an order with {CROWD.threads} threads on {CROWD.label}, in microseconds:\n")
    print_row("lock", *processes, "all", "the compilers' share of the JVM")
    print_row("---", *["--:"] * (len(processes) + 2))
    for version in versions:
        rounds = results[CROWD, version]
        times = [round(statistics.median(result.processor_us[process] for result in rounds)) for process in processes]
        print_row(version.label, *times, sum(times), f"{median(rounds, 'compiling'):.0%}")
    print()
    for version in versions:
        redis, sql = (median(results[ALONE, version], figure) for figure in ("redis_trips", "sql_trips"))
        print(f"{version.label}: {redis:.1f} requests to Redis and {sql:.1f} to the database for an order.")
        if median(results[CROWD, version], "compiling") >= COMPILED:
            print("    Its JVM was still compiling, so its rate is too low. Raise --warm-up-ms.")


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    parser.add_argument("build", type=Path)
    parser.add_argument("--release", metavar="COMMIT", help="compare with that release instead; give this option first")
    parser.add_argument("--rounds", type=int, default=5, help="rounds of each load")
    parser.add_argument("--ms", type=int, default=3000, help="length of one measurement")
    parser.add_argument("--warm-up-ms", type=int, default=300_000, help="the limit for each program")
    parser.add_argument("--delay-us", type=int, default=1000, help="in each direction")
    parser.add_argument("--pool", type=int, default=64, help="connections to the database")
    return parser.parse_args()


def main() -> None:
    options = parse_options()
    results: Results = {}
    with contextlib.ExitStack() as stack:
        bench, programs = start_all(stack, options)
        versions = list(programs)
        for version, program in programs.items():
            bench.warm_up(version, program, options.warm_up_ms / 1000)
        for turn in range(options.rounds):
            for load in LOADS:
                for version in versions[::-1] if turn % 2 else versions:
                    results.setdefault((load, version), []).append(bench.measure(programs[version], load, options.ms))
        bench.check_rows()
        database = bench.sql("SELECT VERSION()").strip()
    print(f"{bench.redis.about}; database {database}, without fsync; {options.delay_us} us in each direction;")
    print(f"a pool of {options.pool}; {bench.settled} orders, each charged once.\n")
    report_rates(results, versions[-1])
    report_costs(results, versions)


if __name__ == "__main__":
    main()
