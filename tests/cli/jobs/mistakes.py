# SPDX-License-Identifier: MIT
"""Runs jobs whose scheduler, --every and zone disagree through a month, and compares the alarms with the jobs' log.

The real command runs on SQLite with a shifted clock, and cronsim says when. By the log, exactly one success must begin
between each scheduled time and the next, or else the check and the metrics must raise an alarm. A correct job must have
no alarm. The month has two changes of the clock, and edits take effect at noon on the 15th.
"""

import argparse
import os
import struct
import subprocess
import sys
import tempfile
import time
from collections import Counter
from dataclasses import dataclass
from datetime import datetime, timedelta
from itertools import takewhile
from pathlib import Path
from zoneinfo import ZoneInfo

from cronsim import CronSim
from harness import preloading

BERLIN, SHANGHAI, NEW_YORK = "Europe/Berlin", "Asia/Shanghai", "America/New_York"
BEGIN = datetime(2027, 3, 1, 0, 30, tzinfo=ZoneInfo(BERLIN))
EDIT, END = BEGIN.replace(day=15, hour=12), BEGIN + timedelta(days=32)
NIGHTLY, OFFICE, RETRIES = "0 3 * * *", "0 9-17 * * 1-5", "0 2-23/3 * * *"


def times(cron, zone, begin, end):
    return [at.timestamp() for at in takewhile(lambda at: at < end, CronSim(cron, begin.astimezone(ZoneInfo(zone))))]


def call(cron, every=None, zone=BERLIN, job_zone=None):
    """A line of a crontab on a host in `zone`."""
    return cron, zone, [f"--every={every or cron}", f"--zone={job_zone or zone}"]


@dataclass
class Setup:
    lines: list  # of the schedule file
    calls: list
    zone: str = BERLIN


def plain(cron, every=None):
    return Setup([cron], [call(cron, every)])


def retried(cron):
    return Setup([cron], [call(cron), call(RETRIES, cron)])


TWO = ["0 9 * * *", "0 17 * * *"]
CORRECT = {
    "one time a night": [plain("30 2 * * *")],
    "two hosts with --zone": [Setup([NIGHTLY], [call(NIGHTLY), call(NIGHTLY, zone="UTC", job_zone=BERLIN)])],
    "retries": [retried("0 1 * * *")],
    "two lines with both times": [Setup(TWO, [call(line, "0 9,17 * * *") for line in TWO])],
    "two lines, each with its time": [Setup(TWO, [call(line) for line in TWO])],
    "a monthly time, edited to earlier": [retried("0 2 1 * *"), retried("0 1 1 * *")],
    "a monthly time, edited to later": [retried("0 1 1 * *"), retried("0 4 1 * *")],
    "a nightly time, edited to earlier": [retried("30 1 * * *"), retried("0 1 * * *")],
    "an added time": [plain("0 9 * * *"), plain("0 9,17 * * *")],
}
MISTAKES = {
    "a wrong zone": [Setup([OFFICE], [call(OFFICE, zone=SHANGHAI, job_zone="UTC")], SHANGHAI)],
    "a second zone, behind": [Setup([NIGHTLY], [call(NIGHTLY), call(NIGHTLY, zone=NEW_YORK)])],
    "a second zone, ahead": [Setup([NIGHTLY], [call(NIGHTLY), call(NIGHTLY, zone=SHANGHAI)])],
    "a crontab with other hours": [plain(OFFICE), plain("0 5-13 * * 1-5", OFFICE)],
    "an edited job that never starts": [plain("0 3 1 * *"), Setup(["0 2 1 * *"], [])],
}
LIKE_RETRIES = {  # only STRICT=yes finds these
    "two lines with one time": [Setup(TWO, [call(line, TWO[0]) for line in TWO])],
    "two lines, of which one never starts": [Setup(TWO, [call(TWO[0])])],
    "a crontab with a second time": [plain(NIGHTLY), plain("0 3,15 * * *", NIGHTLY)],
    "a crontab with four times": [plain(NIGHTLY), plain("0 3/6 * * *", NIGHTLY)],
    "two lines with --every day": [Setup(TWO, [call(line, "day") for line in TWO])],
}


class Trial:
    def __init__(self, build, folder, strict):
        self.build, self.folder, self.strict = build.resolve(), folder, strict
        self.scheduled, self.alarms = [], set()
        (folder / "log").touch()

    def holdfast(self, at, *args):
        (self.folder / "clock").write_bytes(struct.pack("q", int((at - time.time()) * 1e6)))
        store = f"sqlite://{self.folder}/locks.db?server-timeout=60s"
        env = dict(os.environ, HOLDFAST_STORE=store, HF_SKEW=str(self.folder / "clock"))
        env.update(preloading(self.build / "tests/lib/libtest_skew.so"))
        command = [self.build / "cli/holdfast", *args]
        return subprocess.run(command, cwd=self.folder, env=env, stdout=subprocess.PIPE, timeout=120, check=False)

    def check(self, at):
        code = self.holdfast(at, "jobs", "--check", "--schedule=schedule").returncode
        lines = self.holdfast(at, "metrics", "--schedule=schedule").stdout.splitlines()
        [late] = [line.split()[-1] for line in lines if line.startswith(b"holdfast_job_late")]
        assert (code, late) in ((0, b"0"), (82, b"1")), (code, late)
        if code != 0 and (earlier := [each for each in self.scheduled if each <= at]):
            self.alarms.add(max(earlier))

    def run(self, setup, begin, end):
        """The check runs just after each time's limit, and just before the next time."""
        lines = ["STRICT=yes"] * self.strict + [f"CRON_TZ={setup.zone}"]
        lines += [f"{line} 10m job since {begin.astimezone(ZoneInfo(setup.zone)):%FT%R}" for line in setup.lines]
        (self.folder / "schedule").write_text("\n".join(lines))
        scheduled = sorted(at for line in setup.lines for at in times(line, setup.zone, begin, end))
        self.scheduled += scheduled
        events = [(at + 1, options) for cron, zone, options in setup.calls for at in times(cron, zone, begin, end)]
        events += [(at + delay, []) for at in scheduled for delay in (-60, 660)] + [(end.timestamp(), [])]
        for at, options in sorted(events):
            if options:
                self.holdfast(at, "once", *options, "job", "-c", "date +%s >>log").check_returncode()
            else:
                self.check(at)

    def outcomes(self, is_correct):
        starts = [int(line) for line in (self.folder / "log").read_text().split()]
        for at, until in zip(self.scheduled, [*self.scheduled[1:], END.timestamp()], strict=True):
            if at in self.alarms:
                yield "wrong" if is_correct else "alarm"
            else:
                yield "once" if sum(at <= start < until for start in starts) == 1 else "wrong"


def run_case(build, setups, strict, is_correct):
    bounds = [BEGIN, END] if len(setups) == 1 else [BEGIN, EDIT, END]
    with tempfile.TemporaryDirectory() as folder:
        trial = Trial(build, Path(folder), strict)
        for number, setup in enumerate(setups):
            trial.run(setup, bounds[number], bounds[number + 1])
        return Counter(trial.outcomes(is_correct))


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=Path)
    parser.add_argument("--strict", action="store_true", help="begin each schedule file with STRICT=yes")
    options, total = parser.parse_args(), Counter()
    print("  once  alarm  wrong")
    for name, setups in (CORRECT | MISTAKES | (LIKE_RETRIES if options.strict else {})).items():
        counts = run_case(options.build, setups, options.strict, name in CORRECT)
        total += counts
        print(f"{counts['once']:6} {counts['alarm']:6} {counts['wrong']:6}  {name}", flush=True)
    print(f"{total['once']:6} {total['alarm']:6} {total['wrong']:6}  all scheduled times")
    return total["wrong"] > 0


sys.exit(main())
