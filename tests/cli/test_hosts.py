# SPDX-License-Identifier: MIT
"""Several hosts share the store $HF_STORE (default: SQLite). The target check-hosts runs this on every store.

A host has its own name, if the system allows UTS namespaces. With $HF_SKEW_LIBRARY it has its own wall clock too.
"""
import contextlib
import os
import pathlib
import signal
import struct
import subprocess
import time

import pytest

from conftest import AWAIT_GO, HOLDFAST, ONCE, SHORT_LEASE, Sandbox, until
from harness import preloading

STORE = os.environ.get("HF_STORE", "")
SKEW_LIBRARY = os.environ.get("HF_SKEW_LIBRARY")
NAMESPACES = subprocess.run("unshare -ru hostname a", shell=True, stderr=subprocess.DEVNULL).returncode == 0
CLOCKS = {"a": 30, "b": 10, "c": -10, "d": -30}  # seconds ahead
WITHOUT_ONCE = ("redlock:",)
WITHOUT_TOKENS = ("zookeeper:",)


class Fleet(Sandbox):
    def start_on(self, host, *args):
        env = {**self.env, "HOST": host, "HFTEST_HOST": host + self.mark}
        if SKEW_LIBRARY:
            clock = pathlib.Path(self.path(host + ".clock"))
            if not clock.exists():
                clock.write_bytes(struct.pack("q", CLOCKS[host] * 1_000_000))
            env.update(preloading(SKEW_LIBRARY), HF_SKEW=str(clock))
        named = ["unshare", "-ru", "sh", "-c", 'hostname "$HOST" && exec "$@"', "sh"] if NAMESPACES else []
        return self.start_other(*named, HOLDFAST, *args, env=env)

    def run_on(self, host, *args):
        process = self.start_on(host, *args)
        process.code = self.wait(process)
        return process

    def crash(self, host, run):
        run.kill()  # first, so that it cannot release
        for pid in self.processes(f"HFTEST_HOST={host}{self.mark}"):
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)


@pytest.fixture
def fleet():
    with contextlib.closing(Fleet(STORE)) as fleet:
        yield fleet


def name_of(host):
    return host if NAMESPACES else os.uname().nodename[:63]


def assert_refused(process):
    assert process.code == 69 and process.out == b"", process.err
    print(process.err.decode())


def test_cron_on_four_hosts_of_which_one_dies(fleet):
    """The hosts start in the order of their clocks. A kernel lock detects two jobs at the same time."""
    if STORE.startswith(WITHOUT_ONCE):
        return assert_refused(fleet.run_on("a", *ONCE, "nightly", "echo", "ran"))
    job = (f'exec 9>job; flock -n 9 || echo "$HOST" >>overlaps; echo "$HOST $(date +%s)" >>starts; {AWAIT_GO}; '
           'echo "$HOST" | tee -a successes')
    line = ("--keep", "12h", "--result", "--verbose", "nightly", "-c", job)
    began = int(time.time())
    dying = fleet.start_on("a", "once", *SHORT_LEASE, *line)
    until(lambda: fleet.lines("starts"), "a starts the job")
    assert int(fleet.read("starts").split()[1]) >= began + (CLOCKS["a"] if SKEW_LIBRARY else 0)
    waiters = [fleet.start_on(host, "once", *line) for host in "bc"]
    fleet.await_waiter("nightly", 2)
    fleet.crash("a", dying)
    until(lambda: len(fleet.lines("starts")) > 1, "another host takes over")
    fleet.touch("go")
    assert [fleet.wait(waiter) for waiter in waiters] == [0, 0]
    late = fleet.run_on("d", "once", *line)

    winner, = fleet.lines("successes")
    assert [start.split()[0] for start in fleet.lines("starts")] == ["a", winner] and fleet.lines("overlaps") == []
    assert {process.out.decode() for process in (*waiters, late)} == {winner + "\n"}
    assert late.code == 0 and f"already done by {name_of(winner)}:" in late.err.decode()
    print(f"cron: a died, successes {fleet.lines('successes')}, overlaps {fleet.lines('overlaps')}; "
          f"own host names: {NAMESPACES}, clocks: {CLOCKS if SKEW_LIBRARY else 'equal'}")


@pytest.mark.parametrize("kind", ["--quiet", "--shared", "--exclusive", "--permits=1"])
def test_a_token_travels_between_hosts(fleet, kind):
    name, rival = "deploy" + kind, kind.replace("shared", "exclusive")
    locked = fleet.run_on("a", "lock", kind, "--lease", "1h", "--note", "release 1.4", name)
    if STORE.startswith(WITHOUT_TOKENS) or (STORE.startswith("redlock:") and "permits" in kind):
        return assert_refused(locked)
    assert locked.code == 0, locked.err
    assert fleet.run_on("b", "run", "-n", rival, name, "true").code == 75
    assert fleet.run_on("c", "renew", "--lease", "2h", locked.out).code == 0
    claim, = fleet.claims(name)
    assert (claim["host"], claim["note"], claim["detached"]) == (name_of("a"), "release 1.4", True)
    assert claim["left_ms"] > 7_000_000 and b"token:not-renewed release 1.4" in fleet.run("ls", name).out
    assert [fleet.run_on("d", "unlock", locked.out).code for _ in range(2)] == [0, 79]
    assert fleet.run_on("b", "run", "-n", rival, name, "true").code == 0


@pytest.mark.skipif(STORE.startswith(WITHOUT_TOKENS), reason="the store refuses tokens")
def test_a_lost_token_harms_nobody(fleet):
    lost = fleet.run_on("a", "lock", "--lease", "9h", "lost").out
    fleet.run("break", "--yes", "lost")
    current = fleet.run_on("b", "lock", "--lease", "1h", "lost").out
    assert [fleet.run_on("a", step, lost).code for step in ("renew", "unlock")] == [79, 79]
    claim, = fleet.claims("lost")
    assert claim["host"] == name_of("b") and claim["left_ms"] < 3_700_000
    assert fleet.run_on("c", "unlock", current).code == 0


def test_of_simultaneous_starts_one_runs_and_two_wait(fleet):
    runs = [fleet.start_on(host, "run", "--queue", "2", "queue", "-c", AWAIT_GO) for host in "abcdab"]
    until(lambda: sum(run.poll() == 75 for run in runs) >= 3, "three give up")
    fleet.touch("go")
    assert sorted(fleet.wait(run) for run in runs) == [0, 0, 0, 75, 75, 75]


@pytest.mark.skipif(STORE.startswith("redlock:"), reason="the store has no semaphores")
def test_running_commands_never_share_a_permit_number(fleet):
    job = f'exec 9>"gpu$HOLDFAST_PERMIT"; flock -n 9 || exit 1; echo "$HOLDFAST_PERMIT" >>used; {AWAIT_GO}'
    runs = [fleet.start_on(host, "run", "--permits", "3", "gpus", "-c", job) for host in "abcdabcd"]
    until(lambda: len(fleet.lines("used")) == 3, "three run")
    fleet.touch("go")
    assert [fleet.wait(run) for run in runs] == [0] * 8
    assert set(fleet.lines("used")) == {"0", "1", "2"}
