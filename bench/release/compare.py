# SPDX-License-Identifier: MIT
"""Runs a release beside today's code: a pair on each store, a pair through the agent, and transactions.

The two versions take turns on one server, which does not flush its writes. A cell has today's figure, the release's,
and their ratio. Times and their ratios are the medians of the rounds.
On SQLite, the "server" is the client's own process.
The store "mysql" is MariaDB, or the server that $HF_MYSQLD names.
"""

import argparse
import subprocess
import sys
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, closing
from functools import partial
from pathlib import Path
from statistics import median

from measure import Server, count, started, time_round
from subjects import AgentPairs, LanguagePairs, Pairs, Subject, Transactions, Version

ROOT = Path(__file__).resolve().parents[2]
LAST_RELEASE = (ROOT / "tests/compat/released/commit").read_text().strip()
STORES = ["sqlite", "redis", "redlock", "postgresql", "pgbouncer", "mysql", "etcd", "zookeeper"]
LANGUAGES = ["go", "node", "java", "python"]
WORKERS = ["c/libpq", "c/libmariadb", "go/sql", "java/datasource", "node/pg", "node/mysql2", "python/dbapi"]
ONLY_ON = {"c/libpq": "postgresql", "node/pg": "postgresql", "c/libmariadb": "mysql", "node/mysql2": "mysql"}
TRANSACTIONS = {
    "plain transaction": "unguarded",
    "guarded transaction": "transact\tname={name}",
    "guarded transaction with a key": "transact\tname={name}\tkey={key}\tresult=paid",
    "transaction lock": "unguarded\tlock={name}",
}

Start = Callable[[Version, str], Subject]


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    parser.add_argument("build", type=lambda path: Path(path).resolve(), help="with the tests and the benchmarks")
    parser.add_argument("--release", default=LAST_RELEASE, metavar="COMMIT", help="to compare with")
    parser.add_argument("--stores", nargs="+", default=STORES, choices=STORES, metavar="STORE", help="to measure")
    parser.add_argument(
        "--workers",
        nargs="*",
        default=WORKERS,
        metavar="LANGUAGE/LIBRARY",
        help="of tests/clients/transactions, such as python/sqlalchemy",
    )
    parser.add_argument("--languages", action="store_true", help="also a pair on Redis in Go, Node, Java and Python")
    parser.add_argument("--built", action="store_true", help="use the workers that an earlier run has built")
    parser.add_argument("--rounds", type=int, default=9, help="for each row")
    parser.add_argument("--operations", type=int, default=200, help="in a round")
    return parser.parse_args()


def build_languages(version: Version, source: Path, build: Path) -> None:
    run = partial(subprocess.run, check=True, stdout=sys.stderr)
    run(["make", "-C", source, "wheel", f"BUILD={version.build}"])
    run([ROOT / "bench/features/build", build, source, version.build, version.workers / "features", *LANGUAGES])


def build_versions(options: argparse.Namespace) -> list[Version]:
    build_release = ROOT / "bench/release/build-optimised"
    source = Path(subprocess.check_output([build_release, options.release], text=True).strip())
    today = Version(options.build, options.build / "transactions")
    release = Version(source.resolve() / "optimised", options.build / f"transactions-{options.release}")
    for language in () if options.built else {worker.partition("/")[0] for worker in options.workers}:
        script = ROOT / "tests/clients/transactions" / language / "build"
        subprocess.run([script, today.workers / language], check=True)
        subprocess.run([script, release.workers / language, source], check=True)
    if options.languages and not options.built:
        build_languages(today, ROOT, options.build)
        build_languages(release, source, options.build)
    return [today, release]


def rows_of(store: str, options: argparse.Namespace) -> Iterator[tuple[str, Start]]:
    yield "pair", partial(Pairs, options.build / "bench/release_pairs")
    if store == "redis":
        yield "pair through the agent", AgentPairs
        for language in LANGUAGES if options.languages else ():
            yield f"pair in {language.capitalize()}", partial(LanguagePairs, language)
    for worker in options.workers if store in ("postgresql", "mysql") else ():
        for label, command in TRANSACTIONS.items() if ONLY_ON.get(worker, store) == store else ():
            yield f"{label}, {worker}", partial(Transactions, worker, command)


def cell(rounds: Sequence[Sequence[float]]) -> str:
    """Each round has today's figure and the release's."""
    today, release = map(median, zip(*rounds, strict=True))
    return f"{today:.0f} / {release:.0f} ({median(new / old for new, old in rounds):.2f})" if release else ""


def compare(start: Start, versions: list[Version], server: Server, options: argparse.Namespace) -> list[str]:
    counts = [count(partial(start, version), server) for version in versions]
    with ExitStack() as stack:
        subjects = [stack.enter_context(closing(start(version, server.url))) for version in versions]
        for subject in subjects:
            subject.repeat(5 * options.operations)  # for the compilers of Java and Node
        rounds = [[time_round(each, server, options.operations) for each in subjects] for _ in range(options.rounds)]
    return [
        cell([[each.requests for each in counts]]),
        cell([[each.statements for each in counts]]),
        cell([[each.server_us for each in times] for times in rounds]),
        cell([[each.elapsed_us for each in times] for times in rounds]),
    ]


def main() -> None:
    options = parse_options()
    versions = build_versions(options)
    print(f"store | today / {options.release} | requests | SQL statements | server's processor, µs | elapsed, µs")
    print("--- | --- | --: | --: | --: | --:")
    for store in options.stores:
        with started(store, options.build) as server:
            for label, start in rows_of(store, options):
                print(store, label, *compare(start, versions, server, options), sep=" | ", flush=True)


if __name__ == "__main__":
    main()
