# SPDX-License-Identifier: MIT
"""Runs a recipe on several hosts at once. $HOLDFAST is the command.

A host is a session of processes. All hosts share one folder and one store.
"""
import contextlib
import json
import os
import re
import signal
import sqlite3
from pathlib import Path

import pytest
from harness import RedisServer, until
from sandbox import TIMEOUT, Sandbox

AWAIT_FILE = """#!/bin/sh
tries=6000
until [ -s "$1" ]; do
    [ $((tries -= 1)) -gt 0 ] && /bin/sleep 0.05 || exit 1
done
"""

# Stands for the user's program. It works until Fleet.finish() gives it an exit code.
WORK = """#!/bin/sh
echo "start $HOST" >>"$RAN"
echo "output of $HOST"
await "finish-$HOST" || exit
echo "end $HOST" >>"$RAN"
read -r code <"finish-$HOST"
exit "$code"
"""


def signal_session(session, number):
    for pid in map(int, filter(str.isdigit, os.listdir("/proc"))):
        with contextlib.suppress(ProcessLookupError):
            if os.getsid(pid) == session:
                os.kill(pid, number)


class Fleet(Sandbox):
    def __init__(self, name, url):
        super().__init__(os.environ["HOLDFAST"], name, url, on_url=True)
        self.hosts = {}
        self.program("await", AWAIT_FILE)
        for program in "report", "mailer":
            self.program(program, WORK)

    def file(self, name):
        return Path(self.path(name))

    def sh(self, script):
        return self.run(["sh", "-ec", self.substitute(script)], script)

    def call(self, host, script):
        self.hosts[host] = self.start(["sh", "-c", self.substitute(script)], {"HOST": host})

    def begin(self, host, script):
        self.call(host, script)
        self.await_start(host)

    def await_start(self, host):
        until(lambda: host in self.started(), f"the work starts on {host}")

    def await_waiters(self, name, count):
        def states():
            return [claim["state"] for claim in json.loads(self.sh(f"holdfast show --json {name}"))["claims"]]

        until(lambda: states().count("waiting") == count, f"{count} wait for {name}", pause=0.05)

    def started(self):
        return [line.split()[1] for line in self.ran() if line.startswith("start ")]

    def running(self):
        return [host for host, process in self.hosts.items() if process.poll() is None]

    def finish(self, host, code=0):
        """Lets the host's work end, if it has any. Returns the exit code and the output of the host's script."""
        self.file(f"finish-{host}").write_text(f"{code}\n")
        output, _ = self.hosts[host].communicate(timeout=TIMEOUT)
        return self.hosts[host].returncode, output

    def complete(self, host, script, code=0):
        self.call(host, script)
        return self.finish(host, code)

    def crash(self, host):
        """All processes stop first, so that none can clean up after another."""
        for number in signal.SIGSTOP, signal.SIGKILL:
            signal_session(self.hosts[host].pid, number)
        self.hosts[host].wait(TIMEOUT)

    def rows(self, database, query):
        with contextlib.closing(sqlite3.connect(self.path(database), TIMEOUT)) as connection:
            return connection.execute(query).fetchall()

    def close(self):
        for host in self.running():
            self.crash(host)


@pytest.fixture
def store(tmp_path):
    with contextlib.closing(RedisServer(tmp_path)) as redis:
        yield f"redis://127.0.0.1:{redis.port}"


@pytest.fixture
def fleet(request, store):
    with contextlib.closing(Fleet(re.sub(r"\W", "_", request.node.name), store)) as fleet:
        yield fleet
