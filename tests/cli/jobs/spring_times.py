# SPDX-License-Identifier: MIT
"""Compares the times of seeded random schedules of six fields with those of Spring's CronExpression.

The zones and the spans are those of cron_times.py, but the span around a change has only ten minutes if a schedule may
have several seconds. Spring is asked as its scheduler asks it: for the time that follows the last one.

A time that only Holdfast has is put down to Spring only if Spring has it too when it is asked one second before, on a
clock without a zone. A time that only Spring has must come from a day that its month does not have.
"""

import argparse
import calendar
import random
import re
import subprocess
import sys
from collections import Counter
from datetime import datetime
from pathlib import Path
from zoneinfo import ZoneInfo

from cron_times import DAY, FIELDS, HOUR, WEEKDAYS, ZONES, Timetable, changes, load_library, offset, random_field

YEAR = 366 * DAY


class Spring:
    def __init__(self, classpath):
        command = ["java", "-XX:TieredStopAtLevel=1", "-cp", classpath, Path(__file__).with_name("SpringTimes.java")]
        self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    def times(self, text, zone, after, until, count):
        """Returns None if Spring refuses the expression."""
        print(zone, after, until, count, text, file=self.process.stdin, flush=True)
        line = self.process.stdout.readline()
        assert line, "Java has ended"
        return None if line == "refused\n" else [int(word) for word in line.split()]


def random_schedule(dice):
    def special_day():
        return dice.choice(["L", "LW", f"L-{dice.randint(1, 30)}", f"{dice.randint(1, 31)}W", str(dice.randint(1, 31))])

    def special_weekday():
        day = dice.choice([str(dice.randint(0, 7)), dice.choice(WEEKDAYS).upper()])
        return dice.choice([f"{day}L", f"{day}#{dice.randint(1, 5)}", f"{day}-SUN", f"{day}/{dice.randint(1, 3)}"])

    fields = [random_field(dice, 0, 59, [], 0.02, True) if dice.random() < 0.2 else "0"]
    fields += [random_field(dice, *field, True) for field in FIELDS]
    for index, special in (3, special_day), (5, special_weekday):
        if dice.random() < 0.2:
            fields[index] = ",".join(special() for _ in range(dice.choice([1, 1, 2])))
        elif fields[index] == "*":
            fields[index] = dice.choice("*?")
    return " ".join(fields)


def explain_extra(text, clock):
    days, length = text.split()[3].split(","), calendar.monthrange(clock.year, clock.month)[1]
    if clock.day == length and clock.weekday() == calendar.FRIDAY and f"{length + 1}W" in days:
        return "differ: for a W on the day after the month's last, Spring may take the Friday that ends the month"
    following = calendar.monthrange(clock.year, clock.month % 12 + 1)[1]
    if f"L-{following + length - clock.day}" in days:
        return "differ: if L-n lies before the 1st, Spring may take a day of the month before"
    return None


def explain_lacking(spring, text, zone, at):
    clock = at + int(offset(zone, at).total_seconds())
    if spring.times(text, "UTC", clock - 1, clock, 1) != [clock]:
        return None
    if offset(zone, at - 2 * DAY) != offset(zone, at + 2 * HOUR):
        return "differ: Spring steps over a time, or goes in circles, at a change of the clock"
    if re.search("[LW]", text.split()[3]) or re.search("[L#]", text.split()[5]):
        return "differ: Spring steps over a time of L, W or #"
    return None


def spans(spring, text, zone, year):
    """Yields the start and the end of a span, and Spring's times in it."""
    reach = 2 * HOUR if text.split()[0].isdigit() else 300
    for change in changes(zone, year):
        for after, until, count in (change - 2 * DAY, change + 5 * YEAR, 5), (change - reach, change + reach, DAY):
            times = spring.times(text, zone, after, until, count)
            yield after, times[-1] if len(times) == count else until, times


def judge(spring, timetable, text, zone, year, counts):
    if spring.times(text, "UTC", 0, 0, 0) is None:
        return None if timetable.valid else "refused by both"
    explanations = set()
    for after, until, theirs in spans(spring, text, zone, year):
        counts["times compared"] += len(theirs)
        ours = set(timetable.times(after, until))
        found = {at: explain_lacking(spring, text, zone, at) for at in ours - set(theirs)}
        found |= {at: explain_extra(text, datetime.fromtimestamp(at, ZoneInfo(zone))) for at in set(theirs) - ours}
        explanations |= set(found.values())
        if unexplained := [at for at in found if not found[at]]:
            first = datetime.fromtimestamp(min(unexplained), ZoneInfo(zone))
            print(f"{text}: only {'Holdfast' if min(unexplained) in ours else 'Spring'} has {first:%a %F %T%z}")
            return None
    return min(explanations, default="schedules are equal" if timetable.valid else "never fire, and are refused")


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=Path)
    parser.add_argument("classpath", help="with spring-context and spring-core")
    parser.add_argument("--schedules", type=int, default=10000)
    parser.add_argument("--seed", type=int, default=1)
    options = parser.parse_args()
    library, spring = load_library(options.build), Spring(options.classpath)
    dice, counts, wrong = random.Random(options.seed), Counter(), 0
    with spring.process:
        for _ in range(options.schedules):
            text, zone, year = random_schedule(dice), dice.choice(ZONES), dice.randint(2024, 2040)
            timetable = Timetable(library, text, zone)
            if verdict := judge(spring, timetable, text, zone, year, counts):
                counts[verdict] += 1
            else:
                wrong += 1
                print(f"{text} in {zone}, {year}: a difference has no explanation")
            library.hf_timetable_free(timetable.handle)
    for what, count in counts.most_common():
        print(f"{count:7} {what}")
    print(f"{wrong:7} wrong")
    return wrong > 0


sys.exit(main())
