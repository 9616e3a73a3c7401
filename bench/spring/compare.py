# SPDX-License-Identifier: MIT
"""Measures the whole settlement of examples/spring: mybatis/ with Holdfast's guard, beside redisson/ without one.

Each order is locked, read and charged in one transaction of five statements. Redis and the database are behind proxies
that delay each direction. Both programs have the same settings, and take turns in each round. The table has the median
of the rounds. Afterwards the rows are checked: each order is charged once, and no update of a balance is lost.
"""

import argparse
import contextlib
import statistics
import subprocess
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from urllib.parse import urlsplit

import servers

SCHEMA = Path(__file__).parents[2] / "examples/spring/schema.sql"
EXAMPLES = {"Holdfast": "mybatis", "Redisson": "redisson"}
ACCOUNTS = 10_000
CENTS = 100
BALANCE = 10**12
MOST_ORDERS_PER_MS = 10

Program = subprocess.Popen[str]


@dataclass(frozen=True)
class Load:
    label: str
    threads: int
    accounts: int


LOADS = [
    Load("different accounts", 1, ACCOUNTS),
    Load("different accounts", 64, ACCOUNTS),
    Load("one hot account", 1, 1),
    Load("one hot account", 64, 1),
]


@dataclass(frozen=True)
class Result:
    rate: float
    p99_ms: float
    redis_trips: float
    sql_trips: float


class Bench:
    """The servers and their orders."""

    def __init__(self, redis_url: str, database_url: str) -> None:
        self.redis = servers.Redis(redis_url)
        self.database = servers.Database(database_url)
        self.name = urlsplit(database_url).path[1:]
        self.settled = 0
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

    def measure(self, program: Program, load: Load, ms: int) -> Result:
        assert program.stdin and program.stdout
        orders = self.prepare(load, ms)
        redis_before, sql_before = self.redis.requests(), self.database.requests()
        print(load.threads, ms, orders.start, orders.stop, load.accounts, file=program.stdin, flush=True)
        answer = next((line for line in program.stdout if line.startswith("result ")), None)
        if answer is None:
            raise SystemExit("a program has ended; see its errors above")
        _, count, seconds, p99_ms = answer.split()
        settled = int(count)
        redis_trips = self.redis.requests() - redis_before - self.redis.OWN_REQUESTS
        sql_trips = self.database.requests() - sql_before - self.database.OWN_REQUESTS
        self.orders[load.accounts] = orders[settled:]
        self.settled += settled
        return Result(settled / float(seconds), float(p99_ms), redis_trips / settled, sql_trips / settled)

    def check_rows(self) -> None:
        charges = "SELECT COUNT(*), COUNT(DISTINCT order_id) FROM charges"
        paid = f"SELECT SUM({BALANCE} - balance) DIV {CENTS} FROM accounts"
        counts = [int(word) for word in self.sql(f"{charges}; {paid}").split()]
        if counts != [self.settled] * 3:
            raise SystemExit(f"{self.settled} orders were settled, but charges, orders and payments are {counts}")


@contextlib.contextmanager
def started(target: Path, properties: dict[str, object]) -> Iterator[Program]:
    argv = ["setpriv", "--pdeathsig", "KILL", "java", "-Xmx512m", "-cp", f"{target}/classes:{target}/dependency/*"]
    argv += ["cabinets.Load", *(f"--{name}={value}" for name, value in properties.items())]
    with subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as program:
        yield program


def start_all(stack: contextlib.ExitStack, options: argparse.Namespace) -> tuple[Bench, dict[str, Program]]:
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
        "spring.main.web-application-type": "none",
        "cabinets.statistics": "-",
        "logging.level.root": "error",
    }
    targets = {name: folder / "examples/spring" / example / "target" for name, example in EXAMPLES.items()}
    return bench, {name: stack.enter_context(started(target, properties)) for name, target in targets.items()}


def report(results: dict[tuple[Load, str], list[Result]]) -> None:
    def median(load: Load, name: str, figure: str) -> float:
        return float(statistics.median(getattr(result, figure) for result in results[load, name]))

    print("| load | threads | orders/s: Holdfast | Redisson | ratio (range of rounds) | p99, ms: Holdfast | Redisson |")
    print("| --- | --: | --: | --: | --- | --: | --: |")
    for load in LOADS:
        rounds = zip(results[load, "Holdfast"], results[load, "Redisson"], strict=True)
        ratios = [ours.rate / theirs.rate for ours, theirs in rounds]
        cells = [load.label, str(load.threads), *(f"{median(load, name, 'rate'):.1f}" for name in EXAMPLES)]
        cells.append(f"{statistics.median(ratios):.2f} ({min(ratios):.2f} to {max(ratios):.2f})")
        cells += [f"{median(load, name, 'p99_ms'):.0f}" for name in EXAMPLES]
        print("|", " | ".join(cells), "|")
    for name in EXAMPLES:
        redis, sql = median(LOADS[0], name, "redis_trips"), median(LOADS[0], name, "sql_trips")
        print(f"{name} sends {redis:.1f} requests to Redis and {sql:.1f} to the database for an order of one thread.")


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    parser.add_argument("build", type=Path)
    parser.add_argument("--rounds", type=int, default=5, help="rounds of each load")
    parser.add_argument("--ms", type=int, default=3000, help="length of one measurement")
    parser.add_argument("--warm-up-ms", type=int, default=30_000, help="for each program")
    parser.add_argument("--delay-us", type=int, default=1000, help="in each direction")
    parser.add_argument("--pool", type=int, default=64, help="connections to the database")
    return parser.parse_args()


def main() -> None:
    options = parse_options()
    results: dict[tuple[Load, str], list[Result]] = {}
    with contextlib.ExitStack() as stack:
        bench, programs = start_all(stack, options)
        for program in programs.values():
            for _ in range(10):
                bench.measure(program, LOADS[1], options.warm_up_ms // 10)
        for turn in range(options.rounds):
            for load in LOADS:
                for name in sorted(programs, reverse=turn % 2 == 1):
                    results.setdefault((load, name), []).append(bench.measure(programs[name], load, options.ms))
        bench.check_rows()
        version = bench.sql("SELECT VERSION()").strip()
    print(f"{bench.redis.about}; database {version}, without fsync; {options.delay_us} us in each direction;")
    print(f"a pool of {options.pool}; {bench.settled} orders, each charged once.\n")
    report(results)


if __name__ == "__main__":
    main()
