# SPDX-License-Identifier: MIT
"""What can happen to an application and its agent. A rival waits meanwhile, and the judge reads the logs of both."""
import contextlib
import json
import os
import shlex
import struct
import subprocess
import tempfile
import time
from pathlib import Path
from signal import SIGCONT, SIGHUP, SIGINT, SIGKILL, SIGSTOP, SIGTERM

import pytest

from harness import preloading
from workers import BUILD, HOLDFAST, Refused, Worker, is_gone, until

THROUGH_CAT = "exec 3<&0; exec {} serve < <(exec cat <&3) > >(exec tee) 3<&-"
BEHIND_A_SHELL = "cat | {} serve | tee"
WITHOUT_TIME = """{} serve | sed -u 's/"valid":[0-9]*/"valid":0/'"""


class Overlap(Exception):
    """Unlike a failed assertion, it cannot come from a slow machine."""


class Trial(contextlib.ExitStack):
    """One fault on Linux. tests/shipping/laptops/test_clients_faults.py replaces the steps that differ on Windows."""

    def __init__(self, argv, url, lease, agent):
        super().__init__()
        self.argv, self.lease, self.command = argv, lease, str(agent)
        # A rival that enters just as it is killed may write the log once more, before its guardian ends the script.
        self.folder = Path(self.enter_context(tempfile.TemporaryDirectory(ignore_cleanup_errors=True)))
        self.url = url or f"sqlite://{self.folder}/locks.db"  # a stopped agent may block its whole file
        self.name, self.log = self.folder.name, self.folder / "log"
        self.log.touch()

    def open(self, wrapper=None, **env):
        self.app = self.enter_context(self.new_application(wrapper, env))
        self.app("open", self.url, round(1000 * self.lease))
        self.agent = self.app.child()

    def new_application(self, wrapper, env):
        if wrapper:
            (self.folder / "wrapper").write_text(wrapper.format(shlex.quote(self.command)))
            self.command = f"bash {self.folder}/wrapper"
        return Worker(self.argv, HOLDFAST_AGENT=self.command, **env)

    def hold(self, wrapper=None, **env):
        self.open(wrapper, **env)
        self.app("hold", self.name, self.log)
        until(lambda: self.times("work"), "the work", 5 * self.lease)
        self.start_rival()

    def start_rival(self):
        """It works until it gets a line."""
        script = 'echo begin $(date +%s%3N) >>"$0"; echo ok; read _ && echo end $(date +%s%3N) >>"$0"'
        argv = [HOLDFAST, "run", "--store", self.url, self.name, "--", "sh", "-c", script, self.log]
        self.rival = self.enter_context(Worker(argv))
        return self.rival

    def wait_behind_a_rival(self):
        self.open()
        self.start_rival().receive()
        self.app.send("hold", self.name, self.log)
        self.sleep(0.2)
        return self.rival

    def kill_children(self, *names):
        for pid in [self.app.child(name) for name in names]:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, SIGKILL)

    def send_bad_lines(self):
        """The agent answers each with an error."""
        self.enter_context(Worker(["sh", "-c", f"yes | head -n 20000 >/proc/{self.agent}/fd/0"]))

    def signal_the_group(self):
        for number in SIGTERM, SIGINT, SIGHUP:
            os.killpg(self.app.pid, number)

    def holders(self):
        shown = subprocess.check_output([HOLDFAST, "show", "--json", "--store", self.url, self.name])
        return [claim for claim in json.loads(shown)["claims"] if claim["state"] != "waiting"]

    def agent_holds(self):
        """Only an agent writes this note."""
        return [claim["note"].startswith("for pid") for claim in self.holders()] == [True]

    def rival_enters(self, leases=4):
        self.rival.receive(leases * self.lease)
        self.sleep(0.1)

    def sleep(self, leases):
        time.sleep(leases * self.lease)

    def times(self, event):
        return [int(line.split()[1]) for line in self.log.read_text().splitlines() if line.split()[0] == event]

    def has_lost(self):
        assert self.app("left") == "0"
        until(lambda: self.times("ended"), "the signal", 3 * self.lease)
        with pytest.raises(Refused, match="HF_LOST"):
            self.app("release")

    def loses_in_time(self):
        self.rival_enters()
        until(lambda: self.times("ended"), "the signal", 3 * self.lease)
        assert self.times("ended")[0] <= self.times("begin")[0], "the signal came late"
        self.has_lost()

    def keeps_it(self):
        self.sleep(1.3)
        assert int(self.app("left")) > 0 and not self.rival.has_answered(), "a healthy holder has lost"
        self.app("release")
        self.rival_enters()

    def judge(self):
        for begin, end in zip(self.times("begin"), [*self.times("end"), float("inf")]):
            if any(begin < at < end for at in self.times("work")):
                raise Overlap("two holders")


def run(fault, argv, url, lease, agent=HOLDFAST, kind=Trial):
    with kind(argv, url, lease, agent) as trial:
        try:
            fault(trial)
        finally:
            trial.judge()
        trial.app.kill()
        until(lambda: is_gone(trial.agent), "the end of the agent")


def agent_killed(t):
    t.hold()
    os.kill(t.agent, SIGKILL)
    t.loses_in_time()
    t.app("lock", t.name + "-again")
    t.agent = t.app.child()


def agent_stopped(t):
    t.hold()
    os.kill(t.agent, SIGSTOP)
    t.loses_in_time()
    with contextlib.suppress(ProcessLookupError):
        os.kill(t.agent, SIGCONT)


def agent_hangs(t):
    t.open()
    os.kill(t.agent, SIGSTOP)
    t.app("lock", t.name)


def application_killed(t):
    t.lease *= 20
    t.hold()
    t.app.kill()
    t.rival.receive(t.lease / 3)


def application_stopped(t):
    t.hold()
    t.app.send_signal(SIGSTOP)
    t.rival_enters()
    t.app.send_signal(SIGCONT)
    t.has_lost()


def application_stopped_with_a_full_pipe(t):
    t.hold(THROUGH_CAT)
    t.app.send_signal(SIGSTOP)
    t.send_bad_lines()
    t.rival_enters()


def loop_blocked(t):
    t.hold()
    t.app.send("block", 2000 * t.lease)
    t.rival_enters()
    t.app.receive()
    t.has_lost()


def short_pause(t):
    t.hold()
    t.app.send_signal(SIGSTOP)
    t.sleep(0.3)
    t.app.send_signal(SIGCONT)
    t.keeps_it()


def group_signalled(t):
    t.hold()
    t.signal_the_group()
    t.keeps_it()


def connection_closed(t):
    t.hold(THROUGH_CAT)
    t.kill_children("tee", "cat")
    t.loses_in_time()


def wrapper_killed(t):
    t.hold(BEHIND_A_SHELL)
    t.kill_children("bash", "tee", "cat")
    t.loses_in_time()


def long_wait(t):
    first = t.wait_behind_a_rival()
    t.sleep(1.5)
    if not t.url.startswith("redis"):  # it has no order
        t.start_rival()
    t.sleep(1)
    first.send()
    t.app.receive(3 * t.lease)
    assert int(t.app("left")) > 0


def grant_lies_in_the_pipe(t):
    first = t.wait_behind_a_rival()
    t.app.send_signal(SIGSTOP)
    first.send()
    until(t.agent_holds, "the grant", t.lease)
    t.sleep(0.05)
    os.kill(t.agent, SIGKILL)
    t.start_rival()
    t.rival_enters()
    t.app.send_signal(SIGCONT)
    t.sleep(0.3)
    t.rival.send()
    t.app.receive()


def grant_arrives_late(t):
    """As after a long wait behind a wrapper, the first promise is over. The agent still holds, so the grant counts."""
    t.open(WITHOUT_TIME)
    assert t.app("once", t.name, "", "done") == "done"


def machine_suspended(t):
    """Only the wall clock moves. Go does not read it through libc, so its own tests cover this."""
    clock = t.folder / "clock"
    clock.write_bytes(bytes(8))
    t.open(**preloading(BUILD / "tests/lib/libtest_skew.so"), HF_SKEW=str(clock))
    t.app("lock", t.name)
    os.kill(t.agent, SIGKILL)
    with clock.open("r+b") as file:
        file.write(struct.pack("q", 3600 * 10**6))
    assert t.app("left") == "0", "time is left"


ALL = [agent_hangs, agent_killed, agent_stopped, application_killed, application_stopped, short_pause, group_signalled,
       application_stopped_with_a_full_pipe, connection_closed, wrapper_killed, long_wait, grant_lies_in_the_pipe,
       grant_arrives_late]
OF = {"go": ALL, "node": [*ALL, loop_blocked, machine_suspended], "java": [*ALL, machine_suspended]}
