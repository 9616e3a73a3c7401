# SPDX-License-Identifier: MIT
"""Runs 50 daily jobs on three hosts through a month, and compares `holdfast jobs` with the jobs' own log.

The real command runs on SQLite with a shifted clock. The month has a change to daylight saving time, failures, kills,
and a host that is off for three days. Another host runs a release that keeps no history for a week. Every fifth job
waits for the three before it. `jobs` is checked in every hour, and some histories every day.
"""

import argparse
import json
import os
import random
import struct
import subprocess
import sys
import tempfile
import time
from collections import Counter, namedtuple
from datetime import datetime, timedelta
from pathlib import Path
from zoneinfo import ZoneInfo

from harness import preloading

ZONE, TRIES, HOUR = "Europe/Berlin", 2, 3600
Run = namedtuple("Run", "day host start outcome released")
OUTCOMES = {"ok": ("done", 0, None), "exit": ("failed", 7, None), "signal": ("failed", None, 11)}
OUTCOMES["death"] = ("died", None, None)
SCRIPT = """echo "$HOLDFAST_PERIOD $HF_SKEW_HOST $(date +%s) $1" >>log
case $1 in
exit) exit 7 ;;
signal) ulimit -c 0; kill -SEGV $$ ;;
death) kill -KILL $(cut -d' ' -f4 /proc/$PPID/stat) $PPID $$ ;;
esac"""


class Job:
    def __init__(self, number, earlier):
        self.name, self.runs = f"group{number // 5}/job{number}", []
        self.inputs = earlier[-3:] if number % 5 == 4 else []
        self.hour = number // 5 * 2 + bool(self.inputs)
        self.hosts = ["b"] if number % 25 == 0 else ["a", "b", "c"]
        self.schedule = ["--every=day", f"--zone={ZONE}", f"--offset={self.hour}h"]

    def day(self, now):
        return (datetime.fromtimestamp(now, ZoneInfo(ZONE)) - timedelta(hours=self.hour)).toordinal()

    def successes(self):
        return [run.day for run in self.runs if run.outcome == "ok"]

    def is_overdue(self, now, expected_at):
        if self.successes():
            return self.day(now) > self.successes()[-1] + 1
        if len(self.runs) > 1 and self.runs[0].released:  # the history does not tell when the first run was
            return True
        return self.day(now) > min([self.day(expected_at) + 1, *(run.day for run in self.runs)])

    def state(self, now, overdue):
        tries = sum(run.day == self.day(now) for run in self.runs)
        if overdue and not tries:
            return "missed"
        if not self.runs:
            return "expected"
        return "done" if self.runs[-1].outcome == "ok" else "given up" if tries == TRIES else "failed"


class Month:
    def __init__(self, options, folder):
        self.options, self.folder, self.random = options, folder, random.Random(options.seed)
        self.counts, self.errors, self.jobs = Counter(), 0, []
        for number in range(options.jobs):
            self.jobs.append(Job(number, self.jobs))
        self.began = self.now = datetime(2027, 4, 1, 0, 1, tzinfo=ZoneInfo(ZONE)).timestamp() - options.days * 24 * HOUR
        (folder / "log").touch()
        self.log = (folder / "log").open()

    def set_clock(self, now):
        self.now = now
        (self.folder / "clock").write_bytes(struct.pack("q", int((now - time.time()) * 1e6)))

    def holdfast(self, *args, host="monitor", released=False):
        build = self.options.build.resolve()
        env = dict(os.environ, HOLDFAST_STORE=f"sqlite://{self.folder}/locks.db", HF_SKEW_HOST=host)
        env.update(preloading(build / "tests/lib/libtest_skew.so"), HF_SKEW=str(self.folder / "clock"))
        command = self.options.released if released else build / "cli/holdfast"
        return subprocess.run([command, *args], cwd=self.folder, env=env, capture_output=True, timeout=120, check=False)

    def compare(self, what, name, seen, wanted):
        self.counts[what] += 1
        if seen != wanted:
            self.errors += 1
            print(f"{datetime.fromtimestamp(self.now, ZoneInfo(ZONE))}: {what} of {name}: {seen}, not {wanted}")

    def call(self, job, host, day):
        released = host == "c" and self.options.days - day <= 7 and not job.inputs
        has_failed = job.runs and job.runs[-1].outcome != "ok"
        fails = self.random.random() < (0.35 if has_failed else 0.08)
        outcome = self.random.choice(["exit", "signal", "death"]) if fails else "ok"
        options = [*job.schedule, f"--tries={TRIES}", *(f"--after={other.name}" for other in job.inputs)]
        options += ["-n", "--server-timeout=60", job.name, "sh", "-c", SCRIPT, "sh", outcome]
        code = self.holdfast("once", *options, host=host, released=released).returncode
        ready = all(other.day(self.now) in other.successes() for other in job.inputs)
        if line := self.log.readline():
            label, host, start, outcome = line.split()
            job.runs.append(Run(datetime.fromisoformat(label).toordinal(), host, int(start), outcome, released))
            self.counts[f"runs: {outcome}"] += 1
            self.compare("starts", job.name, ready, True)
        elif code == 75:
            self.compare("waits", job.name, ready, False)

    def cron(self, day):
        """Each job is called in the first three hours of its day."""
        for job in self.random.sample(self.jobs, len(self.jobs)):
            hosts = [host for host in job.hosts if host != "b" or day not in (3, 4, 5)]
            never_starts = job is self.jobs[0] and day < 3
            if hosts and not never_starts and job.day(self.now - 3 * HOUR) < job.day(self.now):
                self.call(job, self.random.choice(hosts), day)

    def check(self, prefix):
        checked = self.holdfast("jobs", "--check", "--json", f"{prefix}*")
        rows, code = {row["name"]: row for row in json.loads(checked.stdout)["jobs"]}, 0
        for job in (job for job in self.jobs if job.name.startswith(prefix)):
            overdue, row = job.is_overdue(self.now, self.began), rows[job.name]
            state = job.state(self.now, overdue)
            self.compare(f"states: {state}", job.name, (row["state"], row["overdue"]), (state, overdue))
            has_gap = f" {job.name} has missed ".encode() in checked.stderr
            if has_gap:
                recorded_days = [run.day for run in job.runs if not run.released]
                self.compare("gaps", job.name, job.day(self.now) - 1 in recorded_days, False)
            code = 82 if overdue or has_gap or state in ("given up", "failed") else code
        self.compare(f"checks: {code}", prefix, checked.returncode, code)

    def check_history(self, job):
        """The release leaves gaps, and only its last run is known."""
        shown = json.loads(self.holdfast("jobs", "--json", job.name).stdout).get("runs", [])
        wanted = [run for run in job.runs[-24:] if not run.released or run is job.runs[-1]][::-1][:20]
        self.compare("histories", job.name, len(wanted) <= len(shown) <= min(20, len(job.runs)), True)
        for row, run in zip(shown, wanted):
            end = ("done" if run.outcome == "ok" else "failed", None, None) if run.released else OUTCOMES[run.outcome]
            seen = datetime.fromisoformat(row["period"]).toordinal(), row["host"], row["start_ms"] // 1000 // HOUR
            seen += row["state"], row["exit_code"], row["signal"]
            self.compare("entries", job.name, seen, (run.day, run.host, run.start // HOUR, *end))

    def run(self):
        self.set_clock(self.began)
        for job in self.jobs:
            self.holdfast("jobs", "--expect", *job.schedule, job.name).check_returncode()
        for hour in range(self.options.days * 24):
            self.set_clock(self.began + hour * HOUR + 600)
            self.cron(hour // 24)
            self.check("")
            self.check(f"group{hour % (len(self.jobs) // 5)}/")
            if hour % 4 == 0:
                self.check_history(self.random.choice(self.jobs))
        for job in self.jobs:
            self.check_history(job)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=Path)
    parser.add_argument("released", help="the command of a release up to 0.3")
    parser.add_argument("--days", type=int, default=31)
    parser.add_argument("--jobs", type=int, default=50)
    parser.add_argument("--seed", type=int, default=1)
    with tempfile.TemporaryDirectory() as folder:
        month = Month(parser.parse_args(), Path(folder))
        month.run()
    for what, count in sorted(month.counts.items()):
        print(f"{count:7} {what}")
    print(f"{month.errors:7} wrong")
    return month.errors > 0


sys.exit(main())
