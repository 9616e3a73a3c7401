# SPDX-License-Identifier: MIT
"""One trial: the subject performs a row's operation through a relay with one fault, and the row's rivals go direct."""

import contextlib
import itertools
import os
import shlex
import subprocess
import threading
import time
import traceback
from pathlib import Path

import judge
from library import Failed
from relay import Relay
from rows import VIEWS

JOB = """
[ "${HOLDFAST_PERMIT-none}" ] || echo unnumbered $0 >>$1
echo begin $0 >>$1
echo $0
echo working >&2
read -r code && echo end $0 >>$1
exit "$code"
"""
serial = itertools.count()


class Trial:
    def __init__(self, store, row, fault, patience=1):
        self.store, self.row, self.fault = store, row, fault
        self.timeout, self.lease, self.wait, self.slack = (patience * seconds for seconds in (0.6, 6, 15, 5))
        self.name = f"sweep-{next(serial):06}"
        self.log = Path(f"{self.name}.log")
        self.wrongs = []  # what no slowness of the machine can explain
        self.doubts = []  # what it can
        self.called, self.threads = set(), []
        self.failure = self.began_at = self.settled_at = None  # of the subject: see Scene.work() and Queue
        self.was_slow, self.sent_before_job = False, 0
        self.subject_ended = threading.Event()
        self.cleanup = contextlib.ExitStack()

    def run(self):
        self.log.touch()
        self.scene = self.row.scene(self)
        self.relay = Relay(self.store, self.fault, self.timeout, lambda: self.beside(self.scene.interfere))
        with self.cleanup, contextlib.closing(self.relay):
            self.guarded(self.play)
        self.lines = self.read_log()
        self.log.unlink()
        self.judge()
        return self

    def play(self):
        self.scene.prepare()
        self.beside(self.perform)
        for thread in self.threads:
            thread.join(4 * self.wait)
            if thread.is_alive():
                self.cleanup.pop_all()  # its handles are in use
                raise Failed("deadline: a call hangs")
        self.scene.clear()
        self.scene.take_over(lambda: self.deliver("late-held"))
        self.relay.deliver()
        self.scene.inspect()

    def perform(self):
        start = time.monotonic()
        try:
            self.row.subject(self)
        except Failed as failure:
            self.failure = str(failure)
        finally:
            self.relay.counting = False
            self.was_slow = time.monotonic() - start > self.lease / 2
            self.subject_ended.set()

    def judge(self):
        self.wrongs += [*judge.overlaps(self.lines), *judge.older_releases(self.lines)]
        self.require(["unnumbered", "subject"] not in self.lines, "HOLDFAST_PERMIT is empty")
        if runs := self.scene.runs_per_mark:  # a lease that ends between the work and its mark permits a second run
            (self.doubts if self.was_slow else self.wrongs).extend(judge.surplus_runs(self.recordable(), runs))
        if self.failure and not self.may_fail():
            self.doubts.append(f"gave up: {self.failure}")
        if not self.fault.message:
            self.doubts += [f"the row does not call {name}" for name in self.row.covers - self.called]

    def recordable(self):
        """The log, without the end of a job whose machine may have vanished before it could write its mark."""
        return [line for line in self.lines if not self.relay.has_vanished or line != ["end", "subject"]]

    def may_fail(self):
        """A caller with a wait outlasts each fault, except a full server or an unknown refusal before it has begun."""
        if self.relay.has_vanished:
            return True
        hit_at = self.relay.hit_at
        has_begun = hit_at and hit_at > (self.settled_at or self.began_at or hit_at)
        return hit_at and (not self.row.persists or (self.fault.kind in ("full", "unknown") and not has_begun))

    def deliver(self, kind):
        if self.fault.kind == kind:
            self.relay.deliver()

    def beside(self, step):
        thread = threading.Thread(target=self.guarded, args=[step], daemon=True)
        thread.start()
        self.threads.append(thread)

    def guarded(self, step):
        try:
            step()
        except Failed as failure:
            self.doubts.append(str(failure))
        except Exception:
            self.wrongs.append(traceback.format_exc())

    def write(self, event, who):
        with self.log.open("a") as log:
            log.write(f"{event} {who}\n")

    def read_log(self):
        return [line.split() for line in self.log.read_text().splitlines()]

    def require(self, condition, wrong):
        if not condition:
            self.wrongs.append(wrong)

    def returned(self, function, overtime):
        self.called.add(function)
        replies = len(self.relay.messages) if self.row in VIEWS else 1  # these have a timeout for each
        if overtime > replies * self.timeout + self.slack:
            self.doubts.append(f"deadline: {function} took {overtime:.1f} s beyond its wait")

    def command(self, line, url, who, work, expect):
        """Runs holdfast, and returns its output. {job} is a job that lasts as long as work()."""
        job = shlex.join(["sh", "-c", JOB, who, str(self.log)])
        argv = [self.store.holdfast, *shlex.split(line.format(job=job, **vars(self)))]
        env, errors, pipe = {**os.environ, "HOLDFAST_STORE": url}, [], subprocess.PIPE
        output = os.fdopen(os.memfd_create("output"))
        child = subprocess.Popen(argv, 0, stdin=pipe, stdout=output, stderr=pipe, env=env, start_new_session=True)
        with output, child:
            limit = threading.Timer(3 * self.wait, child.kill)
            limit.start()
            for error in open(child.stderr.fileno(), errors="replace", closefd=False):
                if error == "working\n":
                    self.guarded(work)
                    with contextlib.suppress(BrokenPipeError):
                        child.stdin.write(b"%d\n" % (self.row.kind == "tries"))
                else:
                    errors.append(error.strip())
            code = child.wait()
            limit.cancel()
            self.require(code >= 0 or code == -9, f"holdfast {argv[1]} died of signal {-code}")
            if code not in expect:
                raise Failed(f"holdfast {argv[1]} exited with {code}: {' '.join(errors)}")
            output.seek(0)
            return output.read()
