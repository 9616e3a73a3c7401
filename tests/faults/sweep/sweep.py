#!/usr/bin/env -S python3 -B
# SPDX-License-Identifier: MIT
"""Puts each fault into each message of each operation, on each store with a server. See README.md."""

import argparse
import collections
import contextlib
import ctypes
import faulthandler
import os
import resource
import signal
import sys
import tempfile
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path

from harness import server
from plan import FAULTS, Plan
from protocols import PROTOCOLS
from store import Store

PR_SET_PDEATHSIG = 1
VERDICTS = "passed", "repeated", "missed", "failed"


def parse_arguments():
    def folder(text):
        return Path(text).resolve()

    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    add("build", type=folder, help="a build folder with tests/lib/with_store")
    add("--product", type=folder, help="test the command and the library of this other build folder")
    add("--on", action="append", choices=PROTOCOLS, help="default: all; kubernetes only with $HF_KUBE_APISERVER")
    add("--row", default=".*", help="a regular expression for the names in rows.py")
    add("--fault", default=".*", help=f"a regular expression for {', '.join(FAULTS)}")
    add("--message", type=int, help="only the message with this number")
    add("--all-refusals", action="store_true", help="answer each message with every refusal, not one of each kind")
    add("--share", type=float, default=1, help="run only this share of the trials, such as 0.1")
    add("--seed", type=int, default=1, help="chooses that share, and the refusals")
    add("--stores-at-once", type=int, default=2)
    add("--trials-at-once", type=int, help="on each store")
    return parser.parse_args()


def start_worker():
    """A session has its own share of a busy machine. Ctrl-C does not reach it, so it ends with its parent."""
    os.setsid()
    ctypes.CDLL(None).prctl(PR_SET_PDEATHSIG, signal.SIGKILL)
    faulthandler.enable()


def sweep_store(name, arguments):
    with tempfile.TemporaryDirectory(prefix="sweep-") as folder, contextlib.chdir(folder):
        os.chmod(folder, 0o755)  # some servers run as another user
        with server(name, build=arguments.build, start_new_session=True) as url:
            with contextlib.closing(Store(name, url, arguments.product or arguments.build)) as store:
                verdicts = Plan(store, arguments).run()
    report(name, verdicts)
    return verdicts


def report(name, verdicts):
    counts = ", ".join(f"{verdicts[verdict]} {verdict}" for verdict in VERDICTS)
    print(f"{name}: {verdicts.total()} trials: {counts}", flush=True)


def main():
    arguments = parse_arguments()
    names = arguments.on or [name for name in PROTOCOLS if name != "kubernetes" or os.getenv("HF_KUBE_APISERVER")]
    signal.signal(signal.SIGINT, signal.SIG_DFL)
    most_files = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (min(most_files, 16384), most_files))
    with ProcessPoolExecutor(arguments.stores_at_once, initializer=start_worker) as pool:
        verdicts = sum(pool.map(sweep_store, names, [arguments] * len(names)), collections.Counter())
    report("all", verdicts)
    return 1 if verdicts["failed"] or not verdicts["passed"] else 0


if __name__ == "__main__":
    sys.exit(main())
