# SPDX-License-Identifier: MIT
"""A job's folder and processes, and the judge that reads its workers' log."""

import contextlib
import json
import os
import shutil
import subprocess
import tempfile
from collections import Counter
from pathlib import Path

import harness

if "HF_PRIVATE_MACHINE" not in os.environ:
    raise SystemExit("these tests write to /etc, so start them with tests/cli/neighbours/run")

TIMEOUT = 40  # seconds; generous, for a busy machine
MODES = {"run": ["run"], "once": ["once", "--keep=1d"], "standby": ["run", "--standby"]}


def happens(condition, timeout):
    return bool(harness.happens(condition, timeout, pause=0.05))


def until(condition, what):
    assert happens(condition, TIMEOUT), f"did not happen: {what}"


def is_alive(pid):
    with contextlib.suppress(OSError):
        return Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0] != "Z"
    return False


def report(title, results):
    """Counts the cells' failures, and exits."""
    failures = Counter(filter(None, results))
    print(f"neighbours: {title}: {len(results)} cells, {failures.total()} failed")
    for failure, count in failures.most_common():
        print(f"{count:6} {failure}")
    raise SystemExit(bool(failures))


class Job:
    def __init__(self, store=None):
        self.dir = Path(tempfile.mkdtemp(dir=os.environ["HF_TEST_DIR"]))
        self.dir.chmod(0o755)
        self.name = self.dir.name
        self.store = store or f"sqlite://{self.dir}/locks.db"
        self.env = os.environ | {"HOLDFAST_STORE": self.store}
        self.started = []
        self.write("log", "").chmod(0o666)
        self.worker = f"python3 -IS {shutil.copy(Path(__file__).with_name('worker.py'), self.dir)} {self.dir}"

    def write(self, name, text):
        (self.dir / name).write_text(text)
        return self.dir / name

    def wrapper(self, command, name="wrapper"):
        """Writes a script whose shell stays in front of the command."""
        script = self.write(name, f"#!/bin/sh\n{command}\nexit $?\n")
        script.chmod(0o755)
        return str(script)

    def start(self, *argv):
        with open(self.dir / "messages", "a") as messages:
            streams = {"stdin": subprocess.DEVNULL, "stdout": messages, "stderr": messages}
            self.started.append(subprocess.Popen(argv, cwd=self.dir, env=self.env, start_new_session=True, **streams))
        return self.started[-1]

    def run(self, *argv):
        return subprocess.run(argv, cwd=self.dir, env=self.env, capture_output=True, text=True, timeout=TIMEOUT)

    def messages(self):
        return (self.dir / "messages").read_text()

    def events(self):
        return [line.split() for line in (self.dir / "log").read_text().split("\n")[:-1]]

    def pids(self, event):
        return [int(line[1]) for line in self.events() if line[0] == event]

    def await_event(self, event, count=1):
        until(lambda: len(self.pids(event)) >= count, f"{count} times '{event}' in the log")

    def is_held(self, name):
        claims = json.loads(self.run("holdfast", "show", "--json", name).stdout)["claims"]
        return any(claim["state"] == "held" for claim in claims)

    def start_successor(self, name):
        successor = self.start("holdfast", "run", "--verbose", name, "-c", "echo next $$ >>log")
        until(lambda: f"waiting for {name}" in self.messages() or self.pids("next"), "the successor waits")
        return successor

    def judge(self, healthy=True):
        """No worker may log on both sides of the successor, and a healthy one must reach its end."""
        self.await_event("next")
        self.write("finish", "")
        until(lambda: not any(map(is_alive, self.pids("start"))), "the workers are gone")
        events = self.events()
        turn = [line[0] for line in events].index("next")
        assert not {line[1] for line in events[:turn]} & {line[1] for line in events[turn:]}, "overlap"
        assert not healthy or sorted(self.pids("start")) == sorted(self.pids("end")), "a healthy job was killed"

    def close(self):
        self.write("finish", "")
        for process in self.started:
            process.kill()
            process.wait()
