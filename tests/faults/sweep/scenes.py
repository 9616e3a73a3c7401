# SPDX-License-Identifier: MIT
"""What the other clients do before, during and after the subject's operation. Trial.play() has the order."""

import itertools
import time

from library import BUSY, DONE, LOST, OK, ONCE, Entry, Failed, Job

LONG_LEASE = 300


def nothing():
    pass


class Scene:
    """The name is free at first."""

    subject = "subject"

    def __init__(self, trial):
        self.trial, self.kind = trial, trial.row.kind
        self.rival, self.witness = trial.store.rival, trial.store.witness
        self.runs_per_mark = ONCE[self.kind].get("tries", 1) if self.kind in ONCE else 0
        self.serial = itertools.count(1)
        self.recorded_ms = 0

    def prepare(self):
        pass

    def interfere(self):
        """A rival gets in between a request and its repetition, if it can."""
        trial = self.trial
        if trial.fault.kind.startswith("drop"):
            time.sleep(trial.timeout / 5)
            hold = 3 * trial.timeout if trial.fault.kind == "drop-held" else 0
            self.visit(self.rival, trial.timeout, lambda: trial.subject_ended.wait(hold))

    def work(self):
        """Runs during the subject's job."""
        self.trial.began_at, self.trial.sent_before_job = time.monotonic(), len(self.trial.relay.messages)
        self.trial.deliver("late-own")
        self.visit(self.witness, 0)

    def clear(self):
        """Releases what the scene itself holds."""

    def take_over(self, meanwhile):
        """A rival acquires, works and completes. If the work is done, it has to force that."""

        def work():
            meanwhile()
            self.trial.require(self.visit(self.witness, 0) in (OK, BUSY), "a mark appeared during the rival's job")

        if self.runs_per_mark:
            self.inspect()
            self.rival.forget(self.handle(self.rival), self.trial.wait)
            self.trial.write("forgot", "rival")
        self.trial.require(self.enter(self.rival, work) == OK, "a forgotten mark is back")
        self.check_record()

    def inspect(self):
        """The name must become free. If its mark is lost, one job too many runs."""
        for _ in range(self.runs_per_mark + 1):
            if self.enter(self.witness) != OK:
                break
        self.check_record()

    def check_record(self):
        if self.kind == "job":
            jobs = self.witness.listing("hf_list_jobs", self.trial.name.encode(), of=Job)
            before, self.recorded_ms = self.recorded_ms, jobs[0].success.since_ms if jobs else 0
            self.trial.require(self.recorded_ms >= before, "the job's last success has moved back")
            if not self.recorded_ms:
                self.trial.doubts.append("the job's success is not recorded")

    def handle(self, client):
        lock = client.handle("writer" if self.kind == "reader" else self.kind, self.trial.name)
        self.trial.cleanup.callback(client.plain, "hf_free", lock)
        return lock

    def enter(self, client, work=nothing):
        if (status := self.visit(client, self.trial.wait, work)) == BUSY:
            raise Failed("the name stays taken")
        return status

    def visit(self, client, wait, work=nothing):
        """Runs a job, if the lock permits it. Returns the status of the acquire."""
        trial, lock = self.trial, self.handle(client)
        who = f"{'rival' if client is self.rival else 'witness'}-{next(self.serial)}"
        status = client.acquire(lock, wait)
        if status == OK:
            trial.write("begin", who)
            work()
            trial.write("end", who)
            trial.require(client.finish(lock, self.kind, who) == OK, f"grant lost: {who}")
        elif status == DONE and trial.subject_ended.is_set():
            last = [name for event, name in trial.read_log() if event == "end"][-1:]
            trial.require([client.result(lock)] == last, f"the mark has the result of '{client.result(lock)}'")
        return status


class LongJob(Scene):
    """The subject's job outlasts its first lease."""

    def work(self):
        time.sleep(1.1 * self.trial.lease)
        super().work()


class Marked(Scene):
    """The work is done."""

    def prepare(self):
        self.enter(self.rival)


class Retired(Marked):
    """The subject removes the job's records, and must leave the mark of its period."""

    def check_record(self):
        pass


class Forced(Marked):
    """The subject removes the mark."""

    def prepare(self):
        super().prepare()
        self.trial.write("force", self.subject)

    def clear(self):
        self.inspect()
        runs = sum(event == "end" for event, _ in self.trial.read_log())
        self.trial.require(self.trial.failure or runs > 1, "the subject reported success, but the mark stayed")


class Busy(Scene):
    """The name is held until the subject has ended."""

    def prepare(self):
        self.hold()
        self.trial.write("begin", "holder")

    def hold(self):
        self.lock = self.handle(self.witness)
        self.trial.require(self.witness.acquire(self.lock, self.trial.wait) == OK, "a new name is taken")

    def clear(self):
        self.trial.write("end", "holder")
        self.trial.require(self.witness.finish(self.lock, self.kind, "holder") == OK, "grant lost: holder")

    def claims(self):
        return self.rival.listing("hf_list", self.trial.name.encode(), of=Entry)


class Queue(Busy):
    """The name is held until the subject waits for it."""

    def prepare(self):
        super().prepare()
        self.trial.beside(self.hand_over)

    def hand_over(self):
        trial = self.trial
        while not trial.subject_ended.wait(trial.timeout / 2) and not trial.relay.hit_at and len(self.claims()) < 2:
            pass
        trial.subject_ended.wait(trial.timeout / 2)
        trial.settled_at = time.monotonic()
        super().clear()

    def clear(self):
        pass


class Broken(Busy):
    """The subject ends a grant that has no job."""

    def prepare(self):
        self.hold()
        self.claim = self.claims()[0].claim.decode()

    def clear(self):
        stays = any(entry.claim.decode() == self.claim for entry in self.claims())
        self.trial.require(self.trial.failure or not stays, "the subject reported success, but the grant stayed")
        self.witness.call("hf_release", self.lock, expect=(OK, LOST))


class Unlocked(Broken):
    """That grant is a token's."""

    def prepare(self):
        super().prepare()
        self.token = self.witness.detach(self.lock, LONG_LEASE)
        self.lock = self.witness.attach(self.token)
        self.trial.cleanup.callback(self.witness.plain, "hf_free", self.lock)


class Renewed(Unlocked):
    """The subject doubles the lease of a token."""

    def clear(self):
        lock = self.rival.attach(self.token)
        self.trial.cleanup.callback(self.rival.plain, "hf_free", lock)
        self.trial.require(lock, "grant lost: the token")
        is_longer = self.rival.plain("hf_left", lock) > 1000 * LONG_LEASE
        self.trial.require(self.trial.failure or is_longer, "the subject reported success, but the lease is the same")
        self.rival.call("hf_release", lock)


class Overtaken(Scene):
    """A newer release starts at the fault."""

    subject = "release-2"

    def interfere(self):
        time.sleep(0.05)  # a process knows its start only to a tick of the clock
        self.deploy(3)

    def deploy(self, number, work=nothing, flags="", expect=(0,)):
        line = f"run --supersede {flags} -w {{wait}} --server-timeout 30 {{name}} {{job}}"
        self.trial.command(line, self.trial.store.url, f"release-{number}", work, expect)


class Numbered(Overtaken):
    """An older release arrives after the subject's, and another after the rival's."""

    def interfere(self):
        pass

    def take_over(self, meanwhile):
        self.deploy(1, flags="--sequence 1", expect=(0, 77))
        self.deploy(4, meanwhile, "--sequence 4")

    def inspect(self):
        self.deploy(3, flags="--sequence 3", expect=(0, 77))
