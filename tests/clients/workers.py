# SPDX-License-Identifier: MIT
"""Processes that use one client each. A worker reads commands whose words are separated by tabs, and answers each with
"ok VALUE", or with an error's code and text.

    open URL WATCHDOG_MS
    lock NAME..., left, release
    hold NAME LOG            locks, and logs "work TIME" every 10 ms while time is left, and "ended TIME" at a loss
    crowd NAME CALLERS LOG   each caller logs "(" and then ")" under the lock
    once NAME REQUEST RESULT
    connect DRIVER URL, begin, commit, rollback, sql STATEMENT, guard
    once_in KEY REQUEST RESULT STATEMENT...
    settle ORDER POINT WAY   before the step POINT it prints "paused", and reads a line
"""
import contextlib
import glob
import os
import select
import signal
import subprocess
import sys
from pathlib import Path

import harness

ROOT = Path(__file__).resolve().parents[2]
BUILD = Path(os.environ["HF_BUILD"])
CLIENTS = BUILD / "clients"
HOLDFAST = BUILD / "cli/holdfast"
QUICK = bool(os.environ.get("HF_QUICK"))
PATIENCE = 120  # seconds for anything that must happen

JAVA = ["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx256m", "-Dfile.encoding=UTF-8",
        "-Dstdout.encoding=UTF-8", "-Dmariadb.logging.disable=true"]
CLASSES = f"{CLIENTS}/java/classes:{CLIENTS}/java/tests"
DRIVER_JARS = ":".join(str(jar) for name in ("postgresql", "mariadb") for jar in CLIENTS.glob(f"java/jars/{name}-*"))
LANGUAGES = ["go", "node", "java"]
COMMANDS = {
    "go": [CLIENTS / "worker"],
    "node": ["node", CLIENTS / "node/compiled/worker.mjs"],
    "java": [*JAVA, "-cp", f"{CLASSES}:{DRIVER_JARS}", "Worker"],
    "python": [sys.executable, "-B", Path(__file__).with_name("worker.py")],
}


class Refused(Exception):
    """The worker has answered with an error."""


def until(condition, what, patience=PATIENCE):
    return harness.until(condition, what, patience, pause=0.03)


def descendants(pid):
    found = []
    for path in map(Path, glob.glob(f"/proc/{pid}/task/*/children")):  # Path.glob() raises if the process ends
        with contextlib.suppress(OSError):
            found += map(int, path.read_text().split())
    return found + [each for child in found for each in descendants(child)]


def name_of(pid):
    try:
        return Path(f"/proc/{pid}/comm").read_text().strip()
    except OSError:
        return None


def is_gone(pid):
    try:
        return Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0] == "Z"
    except OSError:
        return True


class Worker(subprocess.Popen):
    def __init__(self, argv, **env):
        super().__init__(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0, start_new_session=True,
                         env={**os.environ, **env})

    def __exit__(self, *error):
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.pid, signal.SIGKILL)
        super().__exit__(*error)

    def __call__(self, *words):
        self.send(*words)
        return self.receive()

    def send(self, *words):
        self.stdin.write("\t".join(map(str, words)).encode() + b"\n")

    def has_answered(self, seconds=0):
        return bool(select.select([self.stdout], [], [], seconds)[0])

    def line(self, patience=PATIENCE):
        assert self.has_answered(patience), "the worker does not answer"
        return self.stdout.readline().decode().rstrip("\n")

    def receive(self, patience=PATIENCE):
        status, _, value = self.line(patience).partition(" ")
        if status != "ok":
            raise Refused(f"{status} {value}")
        return value

    def child(self, name="holdfast"):
        return next(pid for pid in descendants(self.pid) if not is_gone(pid) and name_of(pid) == name)
