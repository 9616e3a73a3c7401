# SPDX-License-Identifier: MIT
"""Runs jobs with uneven cron expressions on three hosts through a month, and compares the alarms with the jobs' log.

The real command runs on SQLite with a shifted clock, and cronsim says when. One trigger starts all hosts, whose clocks
are a few seconds apart, and which spell the expression differently. Runs fail or die, and some triggers are lost. Each
scheduled time must have either exactly one success or an alarm. Each half of the month has a change of the clock.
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
from datetime import datetime, timedelta, timezone
from itertools import takewhile
from pathlib import Path
from zoneinfo import ZoneInfo

from cronsim import CronSim

ZONE, WITHIN = "Europe/Berlin", 600
CHANGES = [datetime(2027, 3, 28, tzinfo=ZoneInfo(ZONE)), datetime(2027, 10, 31, tzinfo=ZoneInfo(ZONE))]
SKEWS = [-4, 0, 3]
SPELLINGS = [
    ["*/45 0-4 * * *", "0/45 0-4 * * ?", "0 0,45 0-4 * * *"],
    ["0 9,17 * * 1-5", "0 17,9 ? * mon-fri", "0 0 9/8 ? * MON-FRI"],
    ["0 0 */3 * *", "0 0 1/3 * *", "0 0 0 1-31/3 * ?"],
    ["30 2 * * *", "30 02 * * 0-6", "30 2 1-31 * *"],
    ["10 */7 * * *", "10 0/7 * * *", "0 10 0,7,14,21 * * *"],
    ["0 6 1,29 * fri", "0 6 29,1 * 5", "0 6 1/28 * 5"],
]
SCRIPT = """echo "$HOLDFAST_PERIOD $1" >>log
case $1 in
exit) exit 7 ;;
death) kill -KILL $(cut -d' ' -f4 /proc/$PPID/stat) $PPID $$ ;;
esac"""


class Job:
    def __init__(self, build, folder, spellings, dice):
        self.build, self.folder, self.spellings, self.dice = build.resolve(), folder, spellings, dice
        (folder / "schedule").write_text(f"CRON_TZ={ZONE}\n{spellings[0]} {WITHIN}s job\n")
        (folder / "log").touch()

    def holdfast(self, at, host, *args):
        (self.folder / "clock").write_bytes(struct.pack("q", int((at - time.time()) * 1e6)))
        env = dict(os.environ, HOLDFAST_STORE=f"sqlite://{self.folder}/locks.db", HF_SKEW_HOST=host)
        env.update(LD_PRELOAD=str(self.build / "tests/lib/libtest_skew.so"), HF_SKEW=str(self.folder / "clock"))
        command = [self.build / "cli/holdfast", *args]
        return subprocess.run(command, cwd=self.folder, env=env, capture_output=True, timeout=120, check=False)

    def trigger(self, at):
        """Returns whether any host was ready to succeed."""
        hosts = self.dice.sample(range(3), self.dice.choice([0, 1, 2, 3, 3, 3, 3, 3, 3, 3]))
        outcomes = self.dice.choices(["ok", "exit", "death"], [7, 2, 1], k=len(hosts))
        for host, outcome in zip(hosts, outcomes):
            options = [f"--every={self.spellings[host]}", f"--zone={ZONE}", "--wait=60", "--server-timeout=60"]
            self.holdfast(at + SKEWS[host], f"host{host}", "once", *options, "job", "sh", "-c", SCRIPT, "sh", outcome)
        return "ok" in outcomes

    def has_alarm(self, at):
        checked = self.holdfast(at + WITHIN + 1, "monitor", "jobs", "--check", "--json", "--schedule=schedule")
        [row] = json.loads(checked.stdout)["jobs"]
        assert (row["scheduled_ms"], row["unpaired"]) == (1000 * at, None), row
        return checked.returncode == 82

    def run(self, begin, end):
        """Yields what became of each scheduled time."""
        times = [int(at.timestamp()) for at in takewhile(lambda at: at < end, CronSim(self.spellings[0], begin))]
        seen = [(at, self.trigger(at), self.has_alarm(at)) for at in times]
        log = Counter((self.folder / "log").read_text().splitlines())
        for at, could_succeed, alarm in seen:
            label = f"{datetime.fromtimestamp(at, timezone.utc):%FT%TZ}"
            successes = log[f"{label} ok"]
            if (successes, alarm) == ((1, False) if could_succeed else (0, True)):
                yield "times with an alarm and no success" if alarm else "times with one success and no alarm"
            else:
                print(f"{self.spellings[0]} at {label}: {successes} successes, alarm: {alarm}")
                yield "wrong"


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=Path)
    parser.add_argument("--days", type=int, default=32)
    parser.add_argument("--seed", type=int, default=1)
    options = parser.parse_args()
    dice, counts, reach = random.Random(options.seed), Counter(wrong=0), timedelta(days=options.days / 4)
    for change in CHANGES:
        for spellings in SPELLINGS:
            with tempfile.TemporaryDirectory() as folder:
                counts.update(Job(options.build, Path(folder), spellings, dice).run(change - reach, change + reach))
    for what, count in sorted(counts.items()):
        print(f"{count:7} {what}")
    return counts["wrong"] > 0


sys.exit(main())
