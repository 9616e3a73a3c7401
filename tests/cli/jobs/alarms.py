# SPDX-License-Identifier: MIT
"""Runs jobs through a month, and compares the alarms of `holdfast jobs --check --schedule` with the jobs' own log.

The real command runs on SQLite with a shifted clock, and the check every ten minutes. Runs are left out, fail, take
their time or hang. The month has a change to daylight saving time and a day on which the store is emptied. For one
week, an earlier release that keeps no history starts every other run.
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
from collections import Counter
from datetime import datetime
from pathlib import Path
from zoneinfo import ZoneInfo

from harness import preloading

ZONE, MINUTE, HOUR, DAY = "Europe/Berlin", 60, 3600, 86400
STEP, CHECK = 5 * MINUTE, 10 * MINUTE
FIRST, EMPTIED, RELEASED = "2027-03-01", "2027-03-17T12:05", ("2027-03-04", "2027-03-11")
SCHEDULE = f"""CRON_TZ={ZONE}
# schedule        within  job
0 3 * * 1-5       2h      nightly/report    since {FIRST}
*/15 8-18 * * *   10m     sync/prices       since {FIRST}
@monthly          1d      billing/invoices  since {FIRST}
0 6 15 * *        4h      billing/reminders since {FIRST}
30 2 * * *        1h      nightly/backup    since {FIRST}
0 * * * *         3h      nightly/retried   since {FIRST}
0 9 * * sat,sun   30m     weekend/digest    since 2027-03-12
"""
SCRIPT = 'echo; read outcome; [ "$outcome" = ok ] && echo "$0 $HOLDFAST_PERIOD $(date +%s)" >>log'


def seconds(text):
    return int(datetime.fromisoformat(text).replace(tzinfo=ZoneInfo(ZONE)).timestamp())


def local(at):
    return datetime.fromtimestamp(at, ZoneInfo(ZONE))


class Job:
    """`starts` says in Python what the job's line of the schedule says."""

    def __init__(self, name, within, options, starts, faults):
        self.name, self.within, self.starts, self.faults = name, within, starts, faults
        self.options = [*options.split(), f"--zone={ZONE}"]
        self.times, self.first_alarm = [], {}

    def label(self, at):
        if "--every=15m" in self.options:
            return time.strftime("%Y-%m-%dT%H:%MZ", time.gmtime(at))
        return local(at).strftime("%Y-%m" if "--every=month" in self.options else "%Y-%m-%d")


def make_jobs():
    def at(hour, minute, days=lambda t: True):
        return lambda t: (t.hour, t.minute) == (hour, minute) and days(t)

    def backup(t):
        return at(2, 30)(t) or t.timestamp() == seconds("2027-03-28T03:00")  # the clock skips 02:30

    def digest(t):
        return at(9, 0)(t) and t.weekday() >= 5 and t.timestamp() >= seconds("2027-03-12")

    return [
        Job("nightly/report", 2 * HOUR, "--every=day --offset=3h", at(3, 0, lambda t: t.weekday() < 5), 0.3),
        Job("sync/prices", 10 * MINUTE, "--every=15m", lambda t: 8 <= t.hour <= 18 and t.minute % 15 == 0, 0.05),
        Job("billing/invoices", DAY, "--every=month", at(0, 0, lambda t: t.day == 1), 0),
        Job("billing/reminders", 4 * HOUR, "--every=month --offset=14d6h", at(6, 0, lambda t: t.day == 15), 1),
        Job("nightly/backup", HOUR, "--every=day --offset=02:30", backup, 0.3),
        Job("nightly/retried", 3 * HOUR, "--every=day", lambda t: t.minute == 0, 0.7),
        Job("weekend/digest", 30 * MINUTE, "--every=day", digest, 0.3),
    ]


class Month:
    def __init__(self, options, folder):
        self.options, self.folder, self.random = options, folder, random.Random(options.seed)
        self.jobs, self.counts, self.errors = make_jobs(), Counter(), 0
        self.now, self.running, self.done = 0, [], {}
        (folder / "schedule").write_text(SCHEDULE)
        (folder / "log").touch()
        (folder / "clock").write_bytes(bytes(8))
        self.log = (folder / "log").open()

    def set_clock(self, now):
        self.now = now
        with (self.folder / "clock").open("r+b") as file:  # running jobs have it mapped
            file.write(struct.pack("q", int((now - time.time()) * 1e6)))

    def start(self, *args, released=False):
        build = self.options.build.resolve()
        env = dict(os.environ, HOLDFAST_STORE=f"sqlite://{self.folder}/locks.db", HF_SKEW=str(self.folder / "clock"))
        env.update(preloading(build / "tests/lib/libtest_skew.so"))
        command = self.options.released if released else build / "cli/holdfast"
        pipes = dict(stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
        return subprocess.Popen([command, *args], cwd=self.folder, env=env, **pipes)

    def fail(self, job, text):
        self.errors += 1
        print(f"{local(self.now)}: {job.name} {text}")

    def call(self, job):
        """A run lasts until end_runs() tells it its outcome."""
        fault = self.random.choice(["left out", "failed", "hung"]) if self.random.random() < job.faults else None
        if fault == "left out":
            return
        released = seconds(RELEASED[0]) <= self.now < seconds(RELEASED[1]) and self.random.random() < 0.5
        options = [*job.options, "-n", "--lease=30d", "--server-timeout=60", job.name]
        run = self.start("once", *options, "sh", "-c", SCRIPT, job.name, released=released)
        if not run.stdout.readline():
            run.communicate(timeout=120)
            return
        lasts = job.within + 3 * CHECK if fault == "hung" else self.random.choice([0, 0, job.within // 2])
        self.running.append((self.now + lasts, run, fault or "ok"))
        self.counts[f"runs: {fault or 'ok'}"] += 1

    def end_runs(self, until):
        for end, run, outcome in self.running:
            if end <= until:
                run.communicate(f"{outcome}\n".encode(), timeout=120)
        self.running = [each for each in self.running if each[0] > until]
        for name, label, at in map(str.split, self.log.readlines()):
            self.done.setdefault((name, label), []).append(int(at))

    def empty_store(self):
        self.end_runs(float("inf"))
        for path in self.folder.glob("locks.db*"):
            subprocess.run(["rm", "-r", path], check=True)

    def judge(self, job, row):
        due = max((at for at in job.times if at <= self.now - job.within), default=None)
        successes = self.done.get((job.name, job.label(due)), []) if due else []
        if row["late"]:
            job.first_alarm.setdefault(row["scheduled_ms"] // 1000, self.now)
        if due and successes and max(successes) <= seconds(EMPTIED) + MINUTE <= self.now + MINUTE:
            self.counts["states: lost with the store"] += 1
            if not row["late"]:
                self.fail(job, "is not late, although the store has lost its success")
        elif row["late"] and (successes or not due):
            self.fail(job, f"has a false alarm: {row}")
        else:
            self.counts[f"states: {row['state']}"] += 1

    def check(self):
        checked = self.start("jobs", "--check", "--json", "--schedule=schedule")
        rows = json.loads(checked.communicate(timeout=120)[0])["jobs"]
        assert checked.returncode == (82 if any(row["late"] for row in rows) else 0)
        self.counts[f"checks: {checked.returncode}"] += 1
        for job, row in zip(self.jobs, rows, strict=True):
            self.judge(job, row)

    def check_alarms(self, job):
        """A period that is done before the first check after its limit need not raise an alarm."""
        for at in job.times:
            deadline = at + job.within + CHECK
            if deadline > self.now or min(self.done.get((job.name, job.label(at)), [deadline + 1])) <= deadline:
                continue
            in_time = job.first_alarm.get(at, deadline + 1) <= deadline
            self.counts["scheduled times without a success"] += 1
            self.counts["of them alarmed within their limit and one check"] += in_time
            if not in_time:
                self.fail(job, f"had no alarm in time for {local(at)}")

    def run(self):
        for now in range(seconds(FIRST), seconds(FIRST) + self.options.days * DAY, STEP):
            self.set_clock(now)
            self.end_runs(now)
            if now == seconds(EMPTIED):
                self.empty_store()
            for job in (job for job in self.jobs if job.starts(local(now))):
                job.times.append(now)
                self.call(job)
            self.end_runs(now)
            if now % CHECK == 0:
                self.set_clock(now + MINUTE)
                self.check()
        for job in self.jobs:
            self.check_alarms(job)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=Path)
    parser.add_argument("released", help="the command of a release up to 0.3")
    parser.add_argument("--days", type=int, default=33)
    parser.add_argument("--seed", type=int, default=1)
    with tempfile.TemporaryDirectory() as folder:
        month = Month(parser.parse_args(), Path(folder))
        try:
            month.run()
        finally:
            month.end_runs(float("inf"))
    for what, count in month.counts.items():
        print(f"{count:7} {what}")
    print(f"{month.errors:7} wrong")
    return month.errors > 0


sys.exit(main())
