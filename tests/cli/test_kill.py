# SPDX-License-Identifier: MIT
"""Whatever happens to `holdfast run`, no process of its command is alive when the next holder starts.

The command has a child in its group, a child in a new session, and an orphan in a new session. All of them survive
SIGTERM, and log the time on CLOCK_BOOTTIME as long as they live.
"""
import contextlib
import os
import re
import signal
import subprocess
import time

import pytest

from conftest import PYTHON, SHORT_LEASE, children, now, state, until

MARGIN = 0.19  # seconds from SIGKILL to the end of a lease of 4 s, less rounding
STALL = 2.5  # seconds for which a busy machine may not run a process

OLD = r"""
import os, signal, sys, time
signal.signal(signal.SIGTERM, lambda *_: open("term", "w").close())
def beat(role):
    with open("beat", "a", buffering=1) as log:
        while True:
            log.write("%s %.6f\n" % (role, time.clock_gettime(time.CLOCK_BOOTTIME)))
            time.sleep(0.005)
if os.fork() == 0:
    beat("child")
if os.fork() == 0:
    os.setsid()
    beat("session")
if os.fork() == 0:
    os.setsid()
    if os.fork() == 0:
        beat("orphan")
    os._exit(0)
beat("command")
"""

# The next holder prints when it started, and which of the old processes were alive at that time.
NEXT = r"""
import os, time
entered = time.clock_gettime(time.CLOCK_BOOTTIME)
alive = []
for pid in filter(str.isdigit, os.listdir("/proc")):
    try:
        if b"HFTEST_OLD=MARK" in open("/proc/%s/environ" % pid, "rb").read().split(b"\0"):
            if open("/proc/%s/stat" % pid).read().rsplit(")", 1)[1].split()[0] not in "ZX":
                alive.append(pid)
    except OSError:
        pass
print("%.6f %s" % (entered, " ".join(alive)))
"""


def beats(sandbox):
    last = {}
    for line in sandbox.lines("beat"):
        role, when = line.split()
        last[role] = float(when)
    return last


def start_pair(sandbox, *options):
    """Returns the old holder and its successor. Both queue first, so that their startup uses none of the lease."""
    first = sandbox.hold("n", script="read line", stdin=subprocess.PIPE)
    old = sandbox.start("run", *options, "n", "--", "env", f"HFTEST_OLD={sandbox.mark}", PYTHON, "-ISc", OLD)
    sandbox.await_waiter("n")
    waiter = sandbox.start("run", "n", "--", PYTHON, "-ISc", NEXT.replace("MARK", sandbox.mark))
    sandbox.await_waiter("n", 2)
    sandbox.wait(first)
    until(lambda: len(beats(sandbox)) == 4, "all four processes run")
    return old, waiter


def check(sandbox, successor, *, timeout=20):
    assert sandbox.wait(successor, timeout=timeout) == 0, successor.err
    entered, *alive = successor.out.split()
    assert alive == []
    last = beats(sandbox)
    time.sleep(0.1)
    assert beats(sandbox) == last
    # The log must confirm what /proc showed.
    print(f"last of the old: {max(last.values()):.6f}, next entered {float(entered) - max(last.values()):.6f} s later")
    assert max(last.values()) < float(entered), (last, entered)


def timer_of(guardian):
    """Returns the seconds that are left on the guardian's timer, and whether it has fired."""
    # The guardian creates its timer last, so any inherited timer has a lower descriptor.
    for fd in sorted(os.listdir(f"/proc/{guardian}/fdinfo"), key=int, reverse=True):
        try:
            with open(f"/proc/{guardian}/fdinfo/{fd}") as file:
                timer = re.search(r"ticks: (\d+).*it_value: \((\d+), (\d+)\)", file.read(), re.DOTALL)
        except FileNotFoundError:
            if not os.path.exists(f"/proc/{guardian}"):
                raise
            continue
        if timer:
            return int(timer[2]) + int(timer[3]) / 1e9, timer[1] != "0"
    return 0, False


class GuardianWatch:
    def __init__(self, pid):
        self.pid = pid
        self.alarm = 0  # a lower bound of the latest time that the timer was set to
        self.sleeps = []  # (start, end) of each sample that found the guardian asleep by its own choice

    def sample(self):
        with contextlib.suppress(OSError):
            start = now()
            left, fired = timer_of(self.pid)
            if left > 0.01:  # a shorter timer only repeats a SIGKILL
                self.alarm = max(self.alarm, start + left)
            # A timer that is due and has not fired belongs to a stalled processor.
            if (left > 0 or fired) and state(self.pid) == "S":
                self.sleeps.append((start, now()))


def check_expiry(sandbox, old, successor, meanwhile=lambda: None):
    """Like check(), for a lease that runs out. A stall could carry the kill past its margin, so this checks what no
    stall can change: the guardian sets its timer early enough, and then does not sleep before it has killed."""
    watch = GuardianWatch(sandbox.guardian(old))
    watch.sample()
    expiry = sum(claim["left_ms"] for claim in sandbox.claims("n") if claim["pid"] == old.pid) / 1000 + now()
    meanwhile()
    until(lambda: watch.sample() or successor.poll() is not None, "the successor has run")
    assert sandbox.wait(successor) == 0, successor.err
    entered = float(successor.out.split()[0])
    due = min(expiry - MARGIN, entered)
    assert 0 < watch.alarm < due
    until(lambda: watch.sample() or sandbox.processes(f"HFTEST_OLD={sandbox.mark}") == {}, "the old processes are gone")
    killed = min([entered + STALL] + [end for start, end in watch.sleeps if start > due])
    last = beats(sandbox)
    assert last.pop("session") < entered + STALL  # the guardian reaches it only when its parent has exited
    assert max(last.values()) < killed


@pytest.mark.parametrize("round", range(3))
def test_the_command_dies_when_run_is_killed(sandbox, round):
    old, waiter = start_pair(sandbox, "--grace", "0.3")
    old.send_signal(signal.SIGKILL)
    check(sandbox, waiter)
    assert sandbox.wait(old) == 137


def test_run_killed_with_on_loss_kill(sandbox):
    old, waiter = start_pair(sandbox, "--on-loss=kill")
    old.send_signal(signal.SIGKILL)
    check(sandbox, waiter, timeout=10)


@pytest.mark.parametrize("policy", ["term", "kill"])
def test_run_stopped_beyond_its_lease(sandbox, policy):
    old, waiter = start_pair(sandbox, *SHORT_LEASE, "--on-loss", policy)
    sandbox.suspend(old)
    check_expiry(sandbox, old, waiter)
    old.send_signal(signal.SIGCONT)
    assert sandbox.wait(old) == 79
    # The old run has left no claim behind.
    assert sandbox.is_free("n")


def test_the_next_holder_is_not_disturbed(sandbox):
    """`run` resumes while the next holder is working. It reports the loss and leaves the new claim alone."""
    old = sandbox.hold("n", *SHORT_LEASE)
    sandbox.suspend(old)
    new = sandbox.hold("n", script="while [ ! -e go ]; do sleep 0.02; done")
    old.send_signal(signal.SIGCONT)
    assert sandbox.wait(old) == 79
    claims = sandbox.claims("n")
    assert [c["pid"] for c in claims] == [new.pid] and claims[0]["state"] == "held"
    sandbox.touch("go")
    assert sandbox.wait(new) == 0


def test_the_command_dies_before_a_fixed_lease_expires(sandbox):
    old, waiter = start_pair(sandbox, "--lease", "4", "--grace", "0.3")
    check_expiry(sandbox, old, waiter)
    assert sandbox.wait(old) == 79


def test_the_command_dies_while_it_and_run_are_stopped(sandbox):
    """Both run and its command are stopped: the guardian continues and kills the group."""
    old, waiter = start_pair(sandbox, *SHORT_LEASE)
    group = children(sandbox.guardian(old))[0]
    sandbox.suspend(old)
    os.killpg(group, signal.SIGSTOP)
    check_expiry(sandbox, old, waiter)
    old.send_signal(signal.SIGCONT)
    assert sandbox.wait(old) == 79


def test_run_killed_during_the_grace_period(sandbox):
    """First the lease ends, then run is killed while the guardian still gives grace."""
    old, waiter = start_pair(sandbox, "--lease", "5", "--grace", "1.6")

    def kill_run():
        until(lambda: os.path.exists(sandbox.path("term")) or waiter.poll() is not None, "the grace period begins")
        old.send_signal(signal.SIGKILL)
    check_expiry(sandbox, old, waiter, kill_run)


def test_run_and_guardian_killed_together(sandbox):
    """The kernel kills the command."""
    old = sandbox.hold("n", script="exec sleep 60")
    guardian = sandbox.guardian(old)
    command = children(guardian)[0]
    sandbox.suspend(old)
    os.kill(guardian, signal.SIGKILL)
    old.send_signal(signal.SIGKILL)
    until(lambda: command not in sandbox.processes(), "the command is gone")
    until(lambda: sandbox.is_free("n"), "the name is free")


def test_many_generations_are_killed(sandbox):
    """A chain of processes in separate sessions. Each kill makes the next one a child of the guardian."""
    script = (
        "import os, sys, time\n"
        "for i in range(40):\n"
        "    if os.fork():\n"
        "        break\n"
        "    os.setsid()\n"
        "else:\n"
        "    open('deep', 'w').close()\n"
        "time.sleep(60)\n"
    )
    old = sandbox.start("run", "--lease", "4", "--on-loss=kill", "n", "--", PYTHON, "-ISc", script)
    until(lambda: os.path.exists(sandbox.path("deep")), "40 generations")
    assert sandbox.wait(old) == 79
    assert sandbox.processes() == {}


def test_nothing_is_left_behind(sandbox):
    for _ in range(10):
        assert sandbox.code("run", "n", "true") == 0
    assert sandbox.processes() == {}
    left = [name for name in os.listdir(sandbox.path("locks.db-clients"))]
    assert left == [], left
