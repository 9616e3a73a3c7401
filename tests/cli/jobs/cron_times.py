# SPDX-License-Identifier: MIT
"""Compares the times of seeded random schedules with those of cronsim, which follows Debian's cron too.

Each schedule gets a random zone. Its times are compared from two days before each of the zone's two changes of the
clock: at least the next five, and all of them in the four hours around the change.

At a change, cronsim has two faults for schedules whose minute or hour begins with a star. A difference is put down to
one of them only if cronsim agrees with Holdfast when it is asked about that time on a clock without a zone.
"""

import argparse
import ctypes
import random
import sys
from collections import Counter
from datetime import datetime, timedelta, timezone
from functools import cache
from itertools import islice, takewhile
from pathlib import Path
from zoneinfo import ZoneInfo

from cronsim import CronSim, CronSimError

ZONES = ["Europe/Berlin", "America/New_York", "America/Santiago", "America/Havana", "Australia/Sydney"]
ZONES += ["Australia/Lord_Howe", "Antarctica/Troll", "America/St_Johns"]
MONTHS = "jan feb mar apr may jun jul aug sep oct nov dec".split()
WEEKDAYS = "sun mon tue wed thu fri sat".split()
FIELDS = [(0, 59, [], 0.15), (0, 23, [], 0.25), (1, 31, [], 0.65), (1, 12, MONTHS, 0.8), (0, 7, WEEKDAYS, 0.55)]
HOUR, DAY = 3600, 86400


def random_field(dice, first, last, names, stars, open_steps=False):
    def value(number):
        named = number - first < len(names) and dice.random() < 0.4
        return dice.choice([str.lower, str.upper])(names[number - first]) if named else str(number)

    def element():
        top = 4 if last == 23 and dice.random() < 0.5 else last  # the clocks change at night
        low, high = sorted(dice.randint(first, top) for _ in range(2))
        span, step = f"{value(low)}-{value(high)}", dice.randint(1, last)
        forms = [value(low), value(high), span, f"{span}/{step}", f"*/{step}"]
        return dice.choice([*forms, f"{value(low)}/{step}"] if open_steps else forms)

    return "*" if dice.random() < stars else ",".join(element() for _ in range(dice.choice([1, 1, 2, 3])))


@cache
def changes(zone, year):
    start = int(datetime(year, 1, 1, tzinfo=timezone.utc).timestamp())
    days = [at for at in range(start, start + 365 * DAY, DAY) if offset(zone, at) != offset(zone, at + DAY)]
    steps = (at for day in days for at in range(day + HOUR // 2, day + DAY + 1, HOUR // 2))
    return [at for at in steps if offset(zone, at) != offset(zone, at - 1)]


def offset(zone, at):
    return datetime.fromtimestamp(at, ZoneInfo(zone)).utcoffset()


def load_library(build):
    library = ctypes.CDLL(build.resolve() / "src/libholdfast.so")
    library.hf_timetable_latest.restype = ctypes.c_int64
    return library


class Timetable:
    def __init__(self, library, text, zone):
        self.library, self.handle = library, ctypes.c_void_p()
        self.valid = library.hf_timetable_new(ctypes.byref(self.handle), text.encode(), zone.encode(), None, None) == 0

    def times(self, after, until):
        found = []
        while (until := self.library.hf_timetable_latest(self.handle, ctypes.c_int64(until * 1000)) // 1000) > after:
            found.append(until)
            until -= 1
        return found[::-1]


def times_of_cronsim(text, zone, after):
    return (int(at.timestamp()) for at in CronSim(text, datetime.fromtimestamp(after, ZoneInfo(zone))))


def windows(text, zone, change):
    """Yields the start and the end of a span, and cronsim's times in it."""
    after = change - 2 * DAY
    if times := list(islice(times_of_cronsim(text, zone, after), 5)):
        yield after, times[-1], times
    after, until = change - 2 * HOUR - 1, change + 2 * HOUR
    yield after, until, list(takewhile(lambda at: at <= until, times_of_cronsim(text, zone, after)))


def explain(text, zone, at, cronsim_has_it):
    """Returns the fault of cronsim that causes a difference, or None."""
    clock = datetime.fromtimestamp(at, ZoneInfo(zone)).replace(tzinfo=None)
    matches = next(CronSim(text, clock - timedelta(seconds=1)), None) == clock
    if not any(field.startswith("*") for field in text.split()[:2]) or matches == cronsim_has_it:
        return None
    if clock.hour == 1 and offset(zone, at - HOUR) < offset(zone, at):
        return "differ: the clock skips midnight, and cronsim takes the hour after it for hour 0"
    if zone == "Australia/Lord_Howe" and not cronsim_has_it:
        return "differ: the clock changes by half an hour, and cronsim steps over a time"
    return None


def compare(timetable, text, zone, year):
    """Returns the number of times that were compared, and the explanation of each difference."""
    count, explanations = 0, set()
    for change in changes(zone, year):
        for after, until, theirs in windows(text, zone, change):
            count += len(theirs)
            different = set(timetable.times(after, until)) ^ set(theirs)
            explanations |= {explain(text, zone, at, at in theirs) for at in different}
    return count, explanations


def judge(library, text, zone, year, counts):
    timetable = Timetable(library, text, zone)
    try:
        count, explanations = compare(timetable, text, zone, year)
    except CronSimError:
        return explain_refusal(timetable, text)
    finally:
        library.hf_timetable_free(timetable.handle)
    counts["times compared"] += count
    return None if None in explanations else min(explanations, default="schedules are equal")


def explain_refusal(timetable, text):
    """With "30 feb mon", cron still runs the line on the Mondays of February."""
    if not timetable.valid:
        return "refused by both, because no month has such a day"
    _, _, day, _, weekday = text.split()
    either_day = not day.startswith("*") and not weekday.startswith("*")
    return "differ: cronsim refuses a day that no month has, but the weekday applies" if either_day else None


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=Path)
    parser.add_argument("--schedules", type=int, default=10000)
    parser.add_argument("--seed", type=int, default=1)
    options = parser.parse_args()
    library = load_library(options.build)
    dice, counts, wrong = random.Random(options.seed), Counter(), 0
    for _ in range(options.schedules):
        text, zone = " ".join(random_field(dice, *field) for field in FIELDS), dice.choice(ZONES)
        year = dice.randint(2024, 2040)
        if verdict := judge(library, text, zone, year, counts):
            counts[verdict] += 1
        else:
            wrong += 1
            print(f"{text} in {zone}, {year}: a difference has no explanation")
    for what, count in counts.most_common():
        print(f"{count:7} {what}")
    print(f"{wrong:7} wrong")
    return wrong > 0


if __name__ == "__main__":
    sys.exit(main())
