#!/usr/bin/env python3
# SPDX-License-Identifier: MIT
"""Measures whether a call for several locks gets its turn, and what it costs its neighbours.

It compares hf_all() with that of a release, and with taking the locks one by one in sorted order. Threads of four
clients play these scenes, in which each holder sleeps for the time of the work:

  deposits  Two threads keep depositing on each of the accounts a and b. One thread transfers between them.
  burst     200 threads make one transfer each, among three accounts.
  shop      32 threads order 5 to 20 of 1,000 items, of which a few are in most orders.
  stuck     b is held throughout. Eight threads try to transfer, and one deposits on a.
  nested    Eight threads transfer. Another one takes b, and then a inside it.

A call waits for at most 500 times the work, or 3,000 times in the burst. Calls that did not get their locks are counted
in brackets, those of the neighbours too. The three ways run at the same time on one private server, with names of
their own, but take turns in the burst and the shop. The release's library is not optimised.

Kubernetes runs only if it is named, and needs $HF_KUBE_APISERVER. See bench/README.md.
"""

import argparse
import contextlib
import json
import os
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from statistics import median

sys.dont_write_bytecode = True

import queues  # noqa: E402
import service  # noqa: E402

STORES = ["redis", "postgresql", "etcd", "zookeeper"]
OTHER_STORES = ["redlock", "mysql", "sqlite", "memory", "kubernetes"]
SCENES = {  # the title of the row, and the count that it shows
    "deposits": ("transfers beside two depositors per account", "sets"),
    "burst": ("requests per transfer, 200 at once", "requests_per_set"),
    "shop": ("orders of 5 to 20 items", "sets"),
    "stuck": ("deposits on `a` while `b` is stuck", "deposits"),
    "nested": ("transfers beside a caller who nests `b`, `a`", "sets"),
}
HEAVY_SCENES = ["burst", "shop"]


def library_of(release: str) -> Path:
    build_release = Path(__file__).resolve().parents[2] / "tests/compat/released/build-release"
    return Path(subprocess.check_output([build_release, release], text=True).strip()) / "build/src"


def measure(options: argparse.Namespace, url: str, scene: str, way: str, library: Path) -> str:
    program = options.build / "bench/peers/peers_sets"
    argv = [str(arg) for arg in (program, url, way, scene, options.kind, options.work, options.lease, options.seconds)]
    environment = {**os.environ, "LD_LIBRARY_PATH": str(library)}
    rounds = [json.loads(subprocess.check_output(argv, env=environment)) for _ in range(options.rounds)]
    figure = median(counts[SCENES[scene][1]] for counts in rounds)
    unfinished = sum(counts["unfinished"] for counts in rounds)
    return f"{figure:.0f}" + (f" ({unfinished})" if unfinished else "")


def new_store(options: argparse.Namespace, store: str) -> contextlib.AbstractContextManager[str]:
    if store == "memory":
        return contextlib.nullcontext("memory:")
    service.speed_up_zookeeper(options.folder)
    return service.distant_server(options, store, False) if options.delay else queues.new_store(options.build, store)


def print_rows(options: argparse.Namespace, store: str, ways: list[tuple[str, Path]]) -> None:
    with new_store(options, store) as url:
        for scene in options.scenes:
            with ThreadPoolExecutor(1 if scene in HEAVY_SCENES else len(ways)) as pool:
                cells = [pool.submit(measure, options, url, scene, *way) for way in ways]
            print(store, SCENES[scene][0], *(cell.result() for cell in cells), sep=" | ", flush=True)


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    add = parser.add_argument
    add("build", type=lambda text: service.folder_with("bench/peers/peers_sets", text), help="a build with benchmarks")
    add("--stores", type=lambda text: service.store_names(text, STORES + OTHER_STORES), default=STORES)
    add("--scenes", nargs="+", choices=SCENES, default=list(SCENES))
    add("--release", metavar="COMMIT", default="a4a24877", help="default: a4a24877, which is 0.6.0")
    add("--kind", choices=["mutex", "fair", "writer", "semaphore"], default="mutex")
    add("--work", metavar="MS", type=int, default=20, help="default: 20")
    add("--lease", metavar="MS", type=int, default=0, help="a fixed lease (default: the renewed one)")
    add("--delay", metavar="MS", type=float, default=0, help="to the server, in each direction (default: 0)")
    add("--seconds", type=int, default=8, help="of each scene (default: 8)")
    add("--rounds", type=int, default=1, help="a figure is their median, and its brackets have their sum (default: 1)")
    return parser.parse_args()


def main() -> None:
    options = parse_options()
    today = options.build / "src"
    ways = [("all", today), ("all", library_of(options.release)), ("sorted", today)]
    print(f"store | scene | `hf_all` | {options.release} | sorted order\n--- | --- | --: | --: | --:")
    for store in options.stores:
        with tempfile.TemporaryDirectory() as folder:
            options.folder = Path(folder)
            options.folder.chmod(0o755)  # some servers run as another user
            print_rows(options, store, ways)


if __name__ == "__main__":
    main()
