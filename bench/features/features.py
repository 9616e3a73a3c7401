# SPDX-License-Identifier: MIT
"""Times each feature in each language, on private servers that do not flush their writes to disk.

A cell is the time of one whole call, such as an acquire with its release. For the crowd, it is the elapsed time divided
by the calls of all callers. Holdfast and its peer take turns, and the cell has the median of the rounds. The proxy that
delays a distant server also counts the requests. The run fails if a call has not done its work.
The store "mysql" is MariaDB, or the server that $HF_MYSQLD names.
"""

import argparse
import json
import random
import subprocess
import sys
import time
import uuid
import zlib
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager
from pathlib import Path
from statistics import median

import places
import report
from agents import Agent, Failed
from places import DISTANCES, Place
from report import Cell
from table import DATABASES, FEATURES, LANGUAGES, STORES, Feature, Task

HERE = Path(__file__).resolve().parent
CROWD_FACTOR = 4  # a round of the crowd is that much longer, since its callers take time to start and to end
FILL_STEP = 100  # a store is filled in steps, so that each ends within a driver's time limit on a busy machine
JVM_FACTOR = 20  # the first warm-up of an operation in Java is that much longer

Sample = tuple[float, float]  # the milliseconds and the requests of one call


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    add = parser.add_argument
    add("build", type=lambda path: Path(path).resolve(), help="with the tests and the wheel")
    add("--language", nargs="+", choices=LANGUAGES, default=LANGUAGES)
    add("--store", nargs="+", choices=STORES, default=STORES)
    add("--distance", nargs="+", choices=DISTANCES, default=DISTANCES)
    add("--feature", nargs="+", default=[""], metavar="WORD", help="only the features whose titles begin like this")
    add("--rounds", type=int, default=3, help="for each cell, after one to warm up (default: 3)")
    add("--ms", type=int, default=25, help="the length of a round, which has at least one call (default: 25)")
    add("--quick", action="store_true", help="only see that all works: one short round, and few listings")
    add("--checkout", type=Path, metavar="FOLDER", help="measure this checkout; its build/ must have the wheel")
    add("--built", action="store_true", help="use the drivers that an earlier run has built")
    add("--save", type=Path, metavar="FILE", help="write each cell to this file, as a line of JSON")
    add("--before", type=Path, nargs="+", default=[], metavar="FILE", help="show these saved cells beside the new ones")
    add("--show", type=Path, nargs="+", metavar="FILE", help="only print saved cells; a later file's cell wins")
    options = parser.parse_args()
    options.features = [feature for feature in FEATURES if feature.title.startswith(tuple(options.feature))]
    if not options.features:
        parser.error("no feature has such a title. The titles are: " + "; ".join(each.title for each in FEATURES))
    if options.quick:
        options.rounds, options.ms = 1, 0
        options.features = [feature for feature in options.features if feature.fill < 1000]
    if options.rounds < 1:
        parser.error("--rounds must be at least 1")
    options.source = options.checkout.resolve() if options.checkout else HERE.parents[1]
    options.measured = options.source / "build" if options.checkout else options.build
    options.folder = options.build / f"bench/features-{zlib.crc32(bytes(options.source)):08x}"
    return options


class Driver:
    """The program of one language. It lives for the whole run, so that a JVM keeps its compiled code."""

    def __init__(self, language: str, options: argparse.Namespace) -> None:
        self.agent = Agent([options.folder / f"{language}-driver"], "memory: -", options.folder / f"{language}.log")
        self.agent.request("close")
        self.language, self.warm = language, set[str]()

    def repeat(self, task: Task, ms: int) -> tuple[int, int, int]:
        """Returns the number of calls, the sum of what they have yielded, and the nanoseconds."""
        reply = self.agent.request("run", task.operation, task.name, task.size, task.callers, ms, task.sql or "-")
        calls, yielded, ns = map(int, reply)
        return calls, yielded, ns

    def warm_up(self, task: Task, ms: int) -> int:
        """Returns the number of calls."""
        if self.language == "java" and task.operation not in self.warm:
            ms *= JVM_FACTOR
        self.warm.add(task.operation)
        return self.repeat(task, ms)[0]


def time_calls(driver: Driver, tasks: list[Task], place: Place, options: argparse.Namespace) -> list[list[Sample]]:
    ms = options.ms * (CROWD_FACTOR if tasks[0].callers > 1 else 1)
    balance = places.sum_of_balances(place.database) if tasks[0].rows else 0
    balance += sum(task.rows * driver.warm_up(task, ms) for task in tasks)
    samples: list[list[Sample]] = [[] for _ in tasks]
    for _ in range(options.rounds):
        for task, own in zip(tasks, samples, strict=True):
            requests = place.requests()
            calls, yielded, ns = driver.repeat(task, ms)
            own.append((ns / 1e6 / calls, (place.requests() - requests) / calls))
            balance += calls * task.rows
            if yielded != calls * task.yields:
                raise Failed(f"{calls} calls of {task.operation} have yielded {yielded}, not {calls * task.yields}")
    if tasks[0].rows and balance != places.sum_of_balances(place.database):
        raise Failed("the database does not have one update for each call")
    return samples


def time_hand_over(holder: Agent, waiter: Agent, task: Task, place: Place) -> Sample:
    """The holder releases after a random time, since a waiter that polls would otherwise always be equally lucky."""
    holder.request("hold", task.operation, task.name)
    waiter.send("hold", task.operation, task.name)
    time.sleep(random.uniform(0.03, 0.06))
    requests = place.requests()
    released = int(holder.request("release")[0])
    acquired = int(waiter.receive()[0])
    requests = place.requests() - requests
    waiter.request("release")
    if acquired < released:
        raise Failed("the waiter had the lock before the holder released it")
    return (acquired - released) / 1e6, requests


class Run:
    def __init__(self, options: argparse.Namespace, stack: ExitStack) -> None:
        self.options, self.stack = options, stack
        self.drivers: dict[tuple[str, str], Driver] = {}

    @contextmanager
    def opened(self, language: str, role: str, place: Place) -> Iterator[Driver]:
        if (language, role) not in self.drivers:
            self.drivers[language, role] = Driver(language, self.options)
            self.stack.enter_context(closing(self.drivers[language, role].agent))
        driver = self.drivers[language, role]
        driver.agent.request("open", place.store, place.database)
        yield driver
        driver.agent.request("close")

    def time_hand_overs(self, waiter: Driver, tasks: list[Task], place: Place) -> list[list[Sample]]:
        with self.opened(waiter.language, "holder", place._replace(database="-")) as holder:
            for task in tasks:
                holder.warm_up(task, self.options.ms)
                waiter.warm_up(task, self.options.ms)
            rounds = range(2 * self.options.rounds - 1)
            return [[time_hand_over(holder.agent, waiter.agent, task, place) for _ in rounds] for task in tasks]

    def measure(self, driver: Driver, feature: Feature, store: str, distance: str, place: Place) -> Cell:
        peer = feature.peer(feature.task, driver.language, store)
        tasks = [feature.task, peer[1]] if peer else [feature.task]
        tasks = [task._replace(name=task.name.format(cell=uuid.uuid4().hex[:12])) for task in tasks]
        try:
            if feature.title == "hand-over":
                samples = self.time_hand_overs(driver, tasks, place)
            else:
                samples = time_calls(driver, tasks, place, self.options)
        except Failed as failure:
            sys.exit(f"{feature.title} in {driver.language} on {store} ({distance}) has failed: {failure}")
        own, *other = ((median(ms for ms, _ in side), median(count for _, count in side)) for side in samples)
        cell = Cell(store, feature.title, driver.language, distance, *own)
        return cell._replace(peer=peer[0], peer_ms=other[0][0], peer_requests=other[0][1]) if peer else cell

    def cells_at(self, near: Place, store: str, features: list[Feature]) -> Iterator[Cell]:
        for distance in self.options.distance:
            with places.at_distance(near, store, distance, self.options.build, self.options.folder) as place:
                for language in self.options.language:
                    with self.opened(language, "caller", place) as driver:
                        for feature in (each for each in features if language in each.languages):
                            yield self.measure(driver, feature, store, distance, place)

    def cells_of(self, store: str) -> Iterator[Cell]:
        """The listings get a server of their own, which has no marks of the other features."""
        options = self.options
        features = [feature for feature in options.features if store in feature.stores]
        server = (options.build, options.measured / "cli/holdfast", options.folder)
        if plain := [feature for feature in features if not feature.fill]:
            with_database = store in DATABASES or any(feature.task.rows for feature in plain)
            with places.started(store, with_database, *server) as near:
                yield from self.cells_at(near, store, plain)
        if fills := sorted({feature.fill for feature in features} - {0}):
            with places.started(store, False, *server) as near, self.opened("c", "filler", near) as filler:
                for fill in fills:
                    for step in range(FILL_STEP, fill + 1, FILL_STEP):
                        filler.repeat(Task("fill", step), 0)
                    yield from self.cells_at(near, store, [feature for feature in features if feature.fill == fill])


def measure_all(options: argparse.Namespace) -> list[Cell]:
    if not options.built:
        argv = [HERE / "build", options.build, options.source, options.measured, options.folder, "c", *options.language]
        if status := subprocess.run(argv, stdout=sys.stderr).returncode:
            sys.exit(status)
    total = len(options.distance) * sum(
        len({*each.stores} & {*options.store}) * len({*each.languages} & {*options.language})
        for each in options.features
    )
    cells, began = list[Cell](), time.monotonic()
    with ExitStack() as stack:
        saved = stack.enter_context(options.save.open("w")) if options.save else None
        run = Run(options, stack)
        for cell in (cell for store in options.store for cell in run.cells_of(store)):
            if not cells or (cell.store, *cell[2:4]) != (cells[-1].store, *cells[-1][2:4]):
                where = f"{cell.store}, {cell.distance}, {cell.language}"
                print(f"{time.monotonic() - began:4.0f} s, {len(cells)} of {total} cells: {where}", file=sys.stderr)
            cells.append(cell)
            if saved:
                print(json.dumps(cell._asdict()), file=saved, flush=True)
    return cells


def load(files: list[Path]) -> list[Cell]:
    return [Cell(**json.loads(line)) for file in files for line in file.read_text().splitlines()]


def main() -> None:
    options = parse_options()
    before = load(options.before)
    report.print_all(load(options.show) if options.show else measure_all(options), before)


if __name__ == "__main__":
    main()
