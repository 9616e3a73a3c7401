# SPDX-License-Identifier: MIT
"""Jobs that work through a switchover. Only their own log and their exit codes are judged."""
import collections
import contextlib
import itertools
import subprocess
import tempfile
import threading
from pathlib import Path

from servers import PATIENCE_S, until

# The job works until its file exists, and for a moment at least.
JOB = """
trap 'echo "stop $1 $$" >> log; exit 143' TERM
echo "begin $1 $$" >> log
sleep 0.1
until [ -e "$2" ]; do sleep 0.3; done
echo "finish $1 $$" >> log
"""


class Jobs:
    def __init__(self, stack, holdfast, url, lease_s):
        self.holdfast, self.url, self.lease_s = holdfast, url, lease_s
        self.folder = Path(stack.enter_context(tempfile.TemporaryDirectory(dir=".")))
        self.log = self.folder / "log"
        self.log.touch()
        self.started = []
        self.keys = set()  # of `once`
        self.may_end = set()  # the names whose lease is too short for the switchover
        stack.callback(self._stop)

    def call(self, verb, name, *arguments):
        process = subprocess.Popen([self.holdfast, verb, "--store", self.url, *arguments], cwd=self.folder)
        self.started.append((name, process))
        return process

    def start(self, verb, name, *options, lease_s=None, until_file="log"):
        if verb == "once":
            self.keys.add(name)
            options = ("--keep", "1d", *options)
        wait = [] if "--standby" in options else ["-w", "1h"]  # also for a store that cannot be opened
        job = ["sh", "-c", JOB, "job", name, until_file]
        return self.call(verb, name, *wait, "--watchdog", str(lease_s or self.lease_s), *options, name, "--", *job)

    def _stop(self):
        for _, process in self.started:
            process.terminate()
        for _, process in self.started:
            process.wait(PATIENCE_S)

    def finish(self, file):
        (self.folder / file).touch()

    def lines(self):
        return [line.split() for line in self.log.read_text().splitlines()]

    def count(self, event, name):
        return sum(line[:2] == [event, name] for line in self.lines())

    def await_count(self, event, name, count=1):
        until(lambda: self.count(event, name) >= count, f"{name} logs '{event}' {count} times")

    def await_exits(self, prefix):
        for name, process in self.started:
            if name.startswith(prefix):
                process.wait(PATIENCE_S)

    def overlaps(self):
        running, found = collections.Counter(), []
        for event, name, _ in self.lines():
            if event == "begin" and running[name] > 0:
                found.append(name)
            running[name] += 1 if event == "begin" else -1
        return found

    def second_runs(self):
        return sorted(key for key in self.keys if self.count("begin", key) > 1)

    def ended(self):
        begun, finished = ({(name, pid) for event, name, pid in self.lines() if event == wanted}
                           for wanted in ("begin", "finish"))
        return [name for name, _ in begun - finished if name not in self.may_end]

    def failures(self):
        codes = [(name, process.wait(PATIENCE_S)) for name, process in self.started]
        return [f"{name} ({code})" for name, code in codes if code != 0]

    def report(self, title):
        """Waits for all callers, prints the figures, and returns whether all of them are 0."""
        faults = {"failed callers": self.failures(), "overlaps": self.overlaps(), "second runs": self.second_runs(),
                  "jobs ended": self.ended()}
        figures = ", ".join(f"{len(found)} {what}" for what, found in faults.items())
        print(f"{title}: {sum(line[0] == 'begin' for line in self.lines())} runs, {figures}", flush=True)
        for what, found in faults.items():
            if found:
                print(f"    {what}: {' '.join(sorted(set(found)))}", flush=True)
        return not any(faults.values())


@contextlib.contextmanager
def traffic(jobs, prefix="", pause_s=0.1, busy_lease_s=None):
    """Two callers take turns at one lock, and two try each key of a sequence."""
    def repeat(verb, names, lease_s):
        for name in itertools.takewhile(lambda _: not stop.wait(pause_s), names):
            jobs.start(verb, name, "--quiet", lease_s=lease_s).wait()

    stop = threading.Event()
    plans = [("run", itertools.repeat(f"{prefix}busy"), busy_lease_s) for _ in range(2)]
    plans += [("once", (f"{prefix}order-{number}" for number in itertools.count()), None) for _ in range(2)]
    threads = [threading.Thread(target=repeat, args=plan, daemon=True) for plan in plans]
    for thread in threads:
        thread.start()
    try:
        yield
    finally:
        stop.set()
    until(lambda: not any(thread.is_alive() for thread in threads), "the traffic ends")
