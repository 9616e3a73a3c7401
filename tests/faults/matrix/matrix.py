#!/usr/bin/python3 -B
# SPDX-License-Identifier: MIT
"""Crosses the options of holdfast run, once and lock with the stores, their URL options, distances and faults.

Each cell runs real commands on servers that this program starts. README.md has the stories and the oracles.
"""

import argparse
import asyncio
import collections
import ctypes
import multiprocessing
import multiprocessing.connection
import os
import resource
import shlex
import signal
import sys
import tempfile
import textwrap
import time
from multiprocessing.connection import Connection
from pathlib import Path
from typing import cast

import plan
from cell import Cell
from factors import STORES
from process import now
from servers import Servers, create_credentials
from trial import Settings
from worker import FAILED, PASSED, REPEATED, VERDICTS, Outcome, Worker

PROGRESS_SECONDS = 30
PR_SET_PDEATHSIG = 1


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    add("build", type=lambda text: Path(text).resolve(), help="a build folder that has with_store")
    add("--holdfast", type=lambda text: Path(text).resolve(), metavar="FILE", help="the command to test (the build's)")
    add("--on", action="append", choices=STORES, metavar="STORE", help=f"only this store: {', '.join(STORES)}")
    add("--only", action="append", default=[], metavar="FACTOR=LABEL", help="only the cells with this value")
    add("--without", action="append", default=[], metavar="FACTOR", help="leave a factor at its default")
    add("--cell", action="append", metavar="TEXT", help="run this cell, as a report or --list prints it")
    add("--slice", action="store_true", help="run one cell per store and story, in about a minute")
    add("--list", action="store_true", help="print the cells, and run none")
    add("--seed", type=int, default=1, help="decides the cells and the moments of the outages (1)")
    add("--pace", type=float, default=0.5, metavar="SECONDS", help="the mean time between the starts of cells (0.5)")
    add("--slack", type=float, default=3, metavar="SECONDS", help="what the machine may add to a promised time (3)")
    add("--repeats", type=int, default=1, metavar="N", help="how often a cell is repeated after a fault of timing (1)")
    add("--sabotage", action="store_true", help="let the waiters take another name, to test the oracle of overlaps")
    add("--verbose", action="store_true", help="print the course of every cell")
    args = parser.parse_args()
    args.holdfast = args.holdfast or args.build / "cli/holdfast"
    try:
        args.cells = choose_cells(args)
    except ValueError as error:
        parser.error(str(error))
    for program in [] if args.list else [args.holdfast, args.build / "tests/lib/with_store"]:
        if not program.exists():
            parser.error(f"{program} is missing; 'make test-build' builds it")
    return args


def choose_cells(args: argparse.Namespace) -> list[Cell]:
    if args.cell:
        cells = [Cell.parse(text) for text in args.cell]
    else:
        cells_of = plan.small_slice if args.slice else plan.whole
        cells = [cell for store in dict.fromkeys(args.on or STORES) for cell in cells_of(store, args.seed)]
    for name in args.without:
        if not any(name in cell.factors for cell in cells):
            raise ValueError(f"no cell has the factor {name}")
    for name, _, label in (setting.partition("=") for setting in args.only):
        cells = [cell for cell in cells if cell[name] == label and (name == "misuse" or not cell.has("misuse"))]
    if not cells:
        raise ValueError("no cell has these values; see --list")
    return [cell.without(*args.without) for cell in cells]


def work(args: argparse.Namespace, store: str, folder: Path, pipe: Connection) -> None:
    """Linux shares the processors between sessions. With one of its own, a worker's links keep their pace."""
    ctypes.CDLL(None).prctl(PR_SET_PDEATHSIG, signal.SIGKILL)
    os.setsid()
    pace = args.pace * len({cell.store for cell in args.cells})
    settings = Settings(args.holdfast, args.seed, args.slack, pace, args.repeats, args.sabotage)
    servers = Servers(store, args.build, args.holdfast, folder)
    try:
        servers.start()
        asyncio.run(Worker(servers, settings, pipe.send).run([cell for cell in args.cells if cell.store == store]))
    finally:
        servers.stop()


def start_workers(args: argparse.Namespace, folder: Path) -> list[Connection]:
    pipes = []
    for store in dict.fromkeys(cell.store for cell in args.cells):
        ours, theirs = multiprocessing.Pipe(duplex=False)
        multiprocessing.get_context("fork").Process(
            target=work, args=(args, store, folder, theirs), daemon=True
        ).start()
        theirs.close()
        pipes.append(ours)
    return pipes


def collect(args: argparse.Namespace, pipes: list[Connection]) -> list[Outcome]:
    outcomes: list[Outcome] = []
    begun = shown = now()
    while pipes:
        for pipe in cast(list[Connection], multiprocessing.connection.wait(pipes, 1)):
            try:
                outcomes.append(pipe.recv())
                report(outcomes[-1], args.verbose)
            except EOFError:
                pipes.remove(pipe)
        if now() > shown + PROGRESS_SECONDS:
            shown, failed = now(), sum(outcome.verdict == FAILED for outcome in outcomes)
            print(f"{shown - begun:4.0f} s: {len(outcomes)} of {len(args.cells)} cells, {failed} failed")
    return outcomes


def report(outcome: Outcome, verbose: bool) -> None:
    if outcome.verdict != PASSED or verbose:
        print(f"{outcome.verdict}: {outcome.fault}\n    --cell {shlex.quote(str(outcome.cell))}")
    if outcome.verdict in (FAILED, REPEATED) or verbose:
        print(textwrap.indent(outcome.transcript, "    "))


def summarize(outcomes: list[Outcome]) -> None:
    counts = collections.Counter((outcome.cell.store, outcome.verdict) for outcome in outcomes)
    counts.update(("all", outcome.verdict) for outcome in outcomes)
    print(f"\n{'':14}  cells  {'  '.join(VERDICTS)}")
    for store in *STORES, "all":
        if total := sum(counts[store, verdict] for verdict in VERDICTS):
            print(f"{store:14}  {total:5}", *(f"{counts[store, one]:{len(one)}}" for one in VERDICTS), sep="  ")


def main() -> int:
    begun, args = now(), parse_arguments()
    if args.list:
        print(*args.cells, sep="\n")
        return 0
    sys.stdout.reconfigure(line_buffering=True)  # type: ignore[union-attr]
    most_files = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (min(most_files, 65536), most_files))
    print(f"{len(args.cells)} cells of seed {args.seed}, with {args.holdfast}")
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    with tempfile.TemporaryDirectory(prefix="matrix-", ignore_cleanup_errors=True) as name:  # short, for Unix sockets
        os.chmod(name, 0o711)  # PostgreSQL may run as another user
        create_credentials(Path(name))
        try:
            outcomes = collect(args, start_workers(args, Path(name)))
        except KeyboardInterrupt:
            for worker in multiprocessing.active_children():
                worker.kill()
            time.sleep(1)  # for with_store to end the servers
            return 128 + signal.SIGINT
    summarize(outcomes)
    missing = len(args.cells) - len(outcomes)
    print(f"\nThat took {now() - begun:.0f} s." + (f" {missing} cells have no verdict; see above." if missing else ""))
    return int(missing > 0 or any(outcome.verdict == FAILED for outcome in outcomes))


if __name__ == "__main__":
    sys.exit(main())
