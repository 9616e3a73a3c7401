# SPDX-License-Identifier: MIT
"""Losing the lock while all processes are frozen, standard error is blocked, or the guardian is dead."""
import ctypes
import os
import re
import signal
import time

import pytest

from conftest import HOLDFAST, PYTHON, children, state, until

# The command, and an orphan in a new session. Both log SIGTERM and keep running.
MEMBERS = r"""
import os, signal, time
def work(role):
    log = open("beat", "a", buffering=1)
    signal.signal(signal.SIGTERM, lambda *_: os.write(log.fileno(), b"term %s\n" % role.encode()))
    while True:
        log.write("%s\n" % role)
        time.sleep(0.005)
if os.fork() == 0:
    os.setsid()
    if os.fork() == 0:
        work("orphan")
    os._exit(0)
work("command")
"""


def start_members(sandbox, *options, **how):
    old = sandbox.start("run", *options, "n", "--", "env", f"HFTEST_OLD={sandbox.mark}", PYTHON, "-ISc", MEMBERS, **how)
    until(lambda: set(sandbox.lines("beat")) == {"command", "orphan"}, "both are at work")
    return old


def old_processes(sandbox):
    return sandbox.processes(f"HFTEST_OLD={sandbox.mark}")


class Frozen:
    """A process that no SIGCONT wakes, as in a cgroup's freezer."""

    PTRACE_DETACH, PTRACE_SEIZE, PTRACE_INTERRUPT, WALL = 17, 0x4206, 0x4207, 0x40000000

    def __init__(self, pid):
        self.pid = pid
        self.trace(self.PTRACE_SEIZE)
        self.trace(self.PTRACE_INTERRUPT)
        os.waitpid(pid, self.WALL)

    def trace(self, request):
        libc = ctypes.CDLL(None, use_errno=True)
        if libc.ptrace(request, self.pid, None, None) != 0:
            raise OSError(ctypes.get_errno(), "ptrace")

    def thaw(self):
        self.trace(self.PTRACE_DETACH)


@pytest.mark.parametrize("first", ["run", "guardian"])
def test_all_frozen_beyond_the_lease_gives_no_grace(sandbox, first):
    """Simulates a suspended machine or a paused container. The deadline has passed, so the command must not run again,
    whether `run` or the guardian resumes first."""
    old = start_members(sandbox, "--watchdog", "4", "--grace", "0.6")
    guardian = sandbox.guardian(old)
    sandbox.suspend(old)
    for pid in old_processes(sandbox):
        os.kill(pid, signal.SIGSTOP)
    freezer = Frozen(guardian)
    until(lambda: all(state(pid) == "T" for pid in old_processes(sandbox)), "all are stopped")
    frozen = sandbox.lines("beat")
    assert sandbox.run("run", "n", "true").code == 0  # the next one is in
    if first == "guardian":
        freezer.thaw()
        until(lambda: old_processes(sandbox) == {}, "the guardian kills them")
        old.send_signal(signal.SIGCONT)
    else:
        old.send_signal(signal.SIGCONT)
        until(lambda: len(old_processes(sandbox)) == 1, "run kills the group")
        freezer.thaw()
    assert sandbox.wait(old) == 79
    assert sandbox.lines("beat") == frozen and old_processes(sandbox) == {}


def test_a_loss_is_handled_while_stderr_is_blocked(sandbox, full_pipe):
    """The guardian is stopped too, so `run` has to act."""
    full, read = full_pipe
    old = start_members(sandbox, "--watchdog", "6", "--grace", "2", stderr=full)
    os.kill(sandbox.guardian(old), signal.SIGSTOP)
    assert sandbox.code("break", "--yes", "n") == 0
    until(lambda: old_processes(sandbox) == {}, "the command is gone")
    until(lambda: sandbox.is_free("n"), "the name is free")
    assert {"term command", "term orphan"} <= set(sandbox.lines("beat"))
    assert old.poll() is None  # its message is still queued
    text = b""

    def ended():
        nonlocal text
        text += read()
        return old.poll() is not None
    until(ended, "run ends when it was read")
    assert sandbox.wait(old) == 79 and b"is lost or about to expire" in text + read()


def test_a_dead_guardian_is_replaced_while_stderr_is_blocked(sandbox, full_pipe):
    old = sandbox.hold("n", "--watchdog", "60", script="sleep 60 & wait", stderr=full_pipe[0])
    os.kill(sandbox.guardian(old), signal.SIGKILL)
    until(lambda: sandbox.is_free("n"), "the name is free")
    assert [pid for pid in sandbox.processes() if pid != old.pid] == [] and old.poll() is None
    old.send_signal(signal.SIGTERM)
    assert sandbox.wait(old) == 79


def test_the_command_runs_while_stderr_is_blocked(sandbox, full_pipe):
    old = sandbox.hold("n", "--verbose", script="while [ ! -e go ]; do sleep 0.02; done", stderr=full_pipe[0])
    sandbox.touch("go")
    until(lambda: sandbox.is_free("n"), "the name is free")
    old.send_signal(signal.SIGTERM)
    assert sandbox.wait(old) == 0


def test_guardian_killed_with_on_loss_kill(sandbox):
    old = sandbox.hold("n", "--watchdog", "90", "--on-loss=kill", script="trap '' TERM; sleep 60 & wait")
    os.kill(sandbox.guardian(old), signal.SIGKILL)
    assert sandbox.wait(old) == 79
    assert sandbox.processes() == {} and sandbox.is_free("n")


def test_signals_are_forwarded_after_the_guardian_dies(sandbox):
    member = "trap '' TERM; trap 'echo usr1 >>got' USR1; : >member; while :; do sleep 0.02; done"
    old = sandbox.hold("n", "--watchdog", "180", "--grace", "60", script=f'sh -c "{member}" & wait')
    until(lambda: os.path.exists(sandbox.path("member")), "the member is at work")
    guardian = sandbox.guardian(old)
    command = children(guardian)[0]
    os.kill(guardian, signal.SIGKILL)
    until(lambda: command not in sandbox.processes(), "the kernel ends the command")
    old.send_signal(signal.SIGUSR1)
    until(lambda: sandbox.lines("got") == ["usr1"], "passed on")
    assert old.poll() is None
    old.send_signal(signal.SIGTERM)
    assert sandbox.wait(old) == 79
    assert sandbox.processes() == {} and sandbox.is_free("n")


def signal_and_await_read(process, number):
    """Returns when the process has taken the signal from the kernel."""
    def is_pending():
        with open(f"/proc/{process.pid}/status") as file:
            return int(re.search(r"ShdPnd:\s*(\w+)", file.read())[1], 16) >> (number - 1) & 1
    process.send_signal(number)
    until(lambda: not is_pending(), "the signal is read", pause=0.001)


def stop(pid):
    os.kill(pid, signal.SIGSTOP)
    until(lambda: state(pid) == "T", "the process is stopped")


@pytest.mark.parametrize("stopped, name", [("run", "USR1"), ("guardian", "USR1"), ("guardian", "HUP")])
def test_a_signal_is_forwarded_once_if_the_guardian_dies_at_that_moment(sandbox, stopped, name):
    """A stopped `run` finds the signal together with the death. A stopped guardian dies with the signal in hand."""
    member = (f"trap '' TERM; trap 'echo x >>got' {name}; trap 'echo end >>got; exit' USR2; : >member; "
              "while :; do sleep 0.02; done")
    old = sandbox.hold("n", "--watchdog", "180", "--grace", "60", script=f'sh -c "{member}" & wait')
    until(lambda: os.path.exists(sandbox.path("member")), "the member is at work")
    guardian, number = sandbox.guardian(old), signal.Signals[f"SIG{name}"]
    command = children(guardian)[0]
    if stopped == "run":
        stop(old.pid)
        old.send_signal(number)
    else:
        stop(guardian)
        signal_and_await_read(old, number)
    os.kill(guardian, signal.SIGKILL)
    until(lambda: command not in sandbox.processes(), "the kernel ends the command")
    old.send_signal(signal.SIGCONT)
    until(lambda: sandbox.lines("got"), "passed on")
    old.send_signal(signal.SIGUSR2)
    assert sandbox.wait(old) == 79 and sandbox.lines("got") == ["x", "end"]


def test_a_stalled_guardian_misses_no_signal_among_many(sandbox):
    old = sandbox.hold("n", "--watchdog", "180", script="exec sleep 60")
    guardian = sandbox.guardian(old)
    stop(guardian)
    for _ in range(600):  # more than a socket holds
        signal_and_await_read(old, signal.SIGWINCH)
    signal_and_await_read(old, signal.SIGTERM)
    os.kill(guardian, signal.SIGCONT)
    assert sandbox.wait(old) == 143


def test_a_stopped_command_is_not_resumed_when_the_guardian_dies(sandbox):
    # bash, because dash never shows as stopped while it waits in vfork for a stopped child.
    member = "trap '' TERM; while :; do echo x >>beat; sleep 0.01; done"
    old = sandbox.hold("n", "--watchdog", "3", "--grace", "1", "--on-loss=stop", script=f'bash -c "{member}" & wait')
    until(lambda: sandbox.lines("beat"), "the member is at work")
    guardian = sandbox.guardian(old)
    command = children(guardian)[0]
    assert sandbox.code("break", "--yes", "n") == 0
    until(lambda: state(command) == "T" and all(state(pid) == "T" for pid in children(command)), "stopped")
    stopped = sandbox.lines("beat")
    os.kill(guardian, signal.SIGKILL)
    assert sandbox.wait(old) == 79
    assert sandbox.lines("beat") == stopped


def test_the_exit_is_reported_despite_a_full_guardian_socket(sandbox):
    """While run is stopped, the command stops so often that the socket between the two is full."""
    old = sandbox.hold("n", "--watchdog", "90", script="while [ ! -e go ]; do sleep 0.02; done; exit 3")
    command = children(sandbox.guardian(old))[0]
    old.send_signal(signal.SIGSTOP)
    for _ in range(1000):
        os.kill(command, signal.SIGSTOP)
        time.sleep(0.001)
        os.kill(command, signal.SIGCONT)
        time.sleep(0.0005)
    sandbox.touch("go")
    until(lambda: command not in sandbox.processes(), "the command ends")
    old.send_signal(signal.SIGCONT)
    assert sandbox.wait(old) == 3


def test_orphans_of_earlier_children_do_not_stay_zombies(sandbox):
    """`run` adopts the orphans of children from before its exec, so it has to reap them."""
    script = (f"sh -c 'sh -c \"until [ -e go ]; do sleep 0.02; done\" & until [ -e up ]; do sleep 0.02; done' & "
              f"exec '{HOLDFAST}' run --watchdog 8 n -- sh -c ': >up; sleep 60'")
    old = sandbox.start_other("/bin/sh", "-c", script)
    guardian = sandbox.guardian(old)
    until(lambda: os.path.exists(sandbox.path("up")), "start")
    until(lambda: len(children(old.pid)) >= 2, "the orphan is adopted")
    sandbox.touch("go")
    until(lambda: children(old.pid) == [guardian], "the orphan is collected")
    old.send_signal(signal.SIGTERM)
    assert sandbox.wait(old) == 143
