# SPDX-License-Identifier: MIT
"""The faults of a host. Each begins with inject() and ends with heal()."""

import itertools
import os
import subprocess
from pathlib import Path

AS_NOBODY = ["setpriv", "--reuid=nobody", "--regid=nogroup", "--clear-groups"]  # root has no limit on processes


class Fault:
    file_system = "tmpfs"
    spares_job = True  # a job that has started must reach its end
    allows_start = True
    allows_success = True
    keeps_mark = True
    heals = True

    def __init__(self, job, disk):
        self.job, self.disk = job, disk
        self.prefix = []  # of the command line
        self.output = job.dir / "output"

    def redirection(self):
        return f">{self.output}"

    def heal(self):
        self.disk.free()

    def has_output(self):
        return "result" in self.output.read_text()


class NoSpace(Fault):
    def inject(self, run):
        self.disk.fill()


class NoSpaceOnExt4(NoSpace):
    file_system = "ext4"


class NoSpaceForOutput(NoSpace):
    allows_success = False

    def __init__(self, job, disk):
        super().__init__(job, disk)
        self.output = disk.dir / "output"


class NoInodes(Fault):
    def inject(self, run):
        self.disk.use_up_inodes()


class ReadOnly(Fault):
    file_system = "ext4"
    spares_job = allows_start = allows_success = heals = False

    def inject(self, run):
        self.disk.turn_read_only()

    def heal(self):
        pass


class Limit(Fault):
    """Applies to holdfast and its helpers. Before the start, it leaves enough to load the program."""

    allows_start = False

    def inject(self, run):
        if run is None:
            self.prefix = ["prlimit", f"--{self.resource}={self.at_start}:"]
            return
        for pid in str(run.pid), *Path(f"/proc/{run.pid}/task/{run.pid}/children").read_text().split():
            subprocess.run([*AS_NOBODY, "prlimit", "--pid", pid, f"--{self.resource}={self.used(pid)}:"], check=True)


class NoDescriptors(Limit):
    resource, at_start = "nofile", 20

    def used(self, pid):
        """poll() refuses more entries than the limit, so that cannot be 0."""
        numbers = set(map(int, os.listdir(f"/proc/{pid}/fd")))
        return next(number for number in itertools.count(3) if number not in numbers)


class NoProcesses(Limit):
    resource, at_start = "nproc", 1

    def used(self, pid):
        return 1


class StalledReader(Fault):
    allows_start = False

    def __init__(self, job, disk):
        super().__init__(job, disk)
        os.mkfifo(self.output)
        self.pipe = os.fdopen(os.open(self.output, os.O_RDWR | os.O_NONBLOCK), "r+b", buffering=0)
        self.read = b""

    def redirection(self):
        return f">{self.output} 2>&1"

    def inject(self, run):
        for size in 4096, 1:
            while self.pipe.write(bytes(size)):
                pass

    def heal(self):
        self.read += self.pipe.read() or b""

    def has_output(self):
        self.heal()
        return b"result" in self.read


class ClockAhead(Fault):
    offset = "+10y"

    def __init__(self, job, disk):
        super().__init__(job, disk)
        settings = [f"FAKETIME_TIMESTAMP_FILE={job.write('clock', '+0')}", "FAKETIME_NO_CACHE=1"]
        library = next(Path("/usr/lib").glob("*/faketime/libfaketimeMT.so.1"))
        self.prefix = ["env", f"LD_PRELOAD={library}", "FAKETIME_DONT_FAKE_MONOTONIC=1", *settings]

    def inject(self, run):
        self.job.write("new-clock", self.offset).replace(self.job.dir / "clock")
        assert self.job.run(*self.prefix, "date", "+%Y").stdout != self.job.run("date", "+%Y").stdout, "no faketime"


class ClockBehind(ClockAhead):
    offset = "-10y"
    keeps_mark = False  # for a caller with the right clock, it has expired


FAULTS = {
    "no-space": NoSpace,
    "no-space-ext4": NoSpaceOnExt4,
    "no-space-for-output": NoSpaceForOutput,
    "no-inodes": NoInodes,
    "read-only": ReadOnly,
    "no-descriptors": NoDescriptors,
    "no-processes": NoProcesses,
    "stalled-reader": StalledReader,
    "clock-ahead": ClockAhead,
    "clock-behind": ClockBehind,
}
