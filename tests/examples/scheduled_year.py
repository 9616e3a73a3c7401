# SPDX-License-Identifier: MIT
"""Runs each scheduled recipe through 2027, with the real command on a shifted clock.

    scheduled_year.py HOLDFAST SKEW-LIBRARY ROOT

The recipes are read from the manual and examples/kubernetes. Each scheduled time gets a first start that is on
time, early or late, and repeated starts until shortly before the next one. A third of the first runs fail. Each
scheduled time must have exactly one success, at its first start that does not fail. A recipe that fires more often than
daily is run for a day. The marks never expire here; tests/core/year.c has that, and slow runs.
"""

import os
import random
import re
import shlex
import struct
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from datetime import datetime, timedelta
from pathlib import Path
from typing import NamedTuple
from zoneinfo import ZoneInfo

import yaml
from harness import preloading

HOLDFAST, SKEW_LIBRARY, ROOT = sys.argv[1], sys.argv[2], Path(sys.argv[3])
HOST_ZONE = "Europe/Berlin"
EARLY = 4  # seconds; the manual allows 5
MARGIN = 60  # seconds before the next scheduled time, for a machine that starts the command slowly


class Recipe(NamedTuple):
    title: str
    cron: str  # its minute and hour
    words: list[str]  # of the command line
    scheduler_zone: str = HOST_ZONE
    host_zone: str = HOST_ZONE


def of_cronjob(title, text):
    spec = yaml.safe_load(text)["spec"]
    words = spec["jobTemplate"]["spec"]["template"]["spec"]["containers"][0]["command"]
    return Recipe(title, spec["schedule"], words, spec["timeZone"], "UTC")


def recipes():
    guide = "".join((ROOT / page).read_text() for page in ("docs/guide/jobs.md", "examples/shell/jobs.md"))
    for cron, command in re.findall(r"(?m)^(\S+ \S+) \* \* \* +(holdfast once .*)", guide):
        yield Recipe("crontab", cron, shlex.split(command))
    hour, minute = re.search(r"OnCalendar=\*-\*-\* (\d+):(\d+)", guide).groups()
    yield Recipe("systemd", f"{minute} {hour}", shlex.split(re.search(r"ExecStart=(.*holdfast once .*)", guide)[1]))
    yield of_cronjob("CronJob", re.search(r"(?s)```yaml\n(.*?)```", guide)[1])
    yield of_cronjob("cronjob.yaml", (ROOT / "examples/kubernetes/cronjob.yaml").read_text())


def options_of(recipe):
    """Without the lock's name and the command. The store is local here."""
    end = next(i for i, word in enumerate(recipe.words) if word in ("--", "-c"))
    return [word for word in recipe.words[2 : end - 1] if word != "--require-shared"]


def scheduled_times(recipe):
    """An hourly line with a daily period is meant for the hour of its --every, and makes up for a failure later."""
    minute, hour = recipe.cron.split()[:2]
    new_year = datetime(2027, 1, 1, tzinfo=ZoneInfo(recipe.scheduler_zone))
    if minute.startswith("*/"):
        return range(int(new_year.timestamp()), int(new_year.timestamp()) + 86400 + 1, 60 * int(minute[2:]))
    if hour == "*":
        hour = recipe.words[recipe.words.index("--every") + 1].split()[1]
    return [(new_year + timedelta(days=day, hours=int(hour), minutes=int(minute))).timestamp() for day in range(366)]


def start(recipe, folder, at, command):
    """Returns whether the command ran and succeeded."""
    (folder / "skew").write_bytes(struct.pack("q", int((at - time.time()) * 1e6)))
    env = {**preloading(SKEW_LIBRARY), "HF_SKEW": str(folder / "skew"), "TZ": recipe.host_zone}
    argv = [HOLDFAST, "once", f"--store=sqlite:{folder}/locks.db", *options_of(recipe), "job", command]
    done = subprocess.run(argv, env=os.environ | env, capture_output=True, timeout=60)
    assert done.returncode in (0, 1) and not done.stderr, done
    return bool(done.stdout)


def simulate(recipe):
    """Returns the number of scheduled times, of those whose start did no work, and of those with a second success."""
    rng, times, missed, doubled = random.Random(1), scheduled_times(recipe), 0, 0
    with tempfile.TemporaryDirectory(dir=os.environ.get("HF_TEST_DIR")) as folder:
        for at, following in zip(times, times[1:]):
            late = sorted(rng.uniform(at, following - MARGIN) for _ in range(3))
            starts = [rng.choice([at, at - EARLY, late[0]]), *late[1:]]
            commands = [rng.choice(["false", "echo", "echo"]), "echo", "echo"]
            ran = [start(recipe, Path(folder), *one) for one in zip(starts, commands)]
            missed += not ran[commands.index("echo")]
            doubled += sum(ran) > 1
    return len(times) - 1, missed, doubled


def schedule_of(recipe):
    """Recipes that agree in this need only one run."""
    cron = [field.lstrip("0") for field in recipe.cron.split()[:2]]
    return (*cron, *options_of(recipe), recipe.scheduler_zone, recipe.host_zone)


def main():
    late_evening = Recipe("late evening", "30 23", "holdfast once --every day --offset 23:30 job --".split())
    control = Recipe("control", "30 23", "holdfast once --every day job --".split())
    all_recipes = [*recipes(), late_evening, control]
    distinct = {schedule_of(recipe): recipe for recipe in all_recipes}
    with ThreadPoolExecutor(4) as pool:
        by_schedule = dict(zip(distinct, pool.map(simulate, distinct.values())))
    results = [by_schedule[schedule_of(recipe)] for recipe in all_recipes]
    for recipe, (count, missed, doubled) in zip(all_recipes, results):
        cron, options = " ".join(recipe.cron.split()[:2]), " ".join(options_of(recipe))
        print(f"{recipe.title:12} {cron:5} {options:52} {count} times, {missed} missed, {doubled} doubled")
    sys.exit(any(result[1:] != (0, 0) for result in results[:-1]) or results[-1][1] == 0)


main()
