# SPDX-License-Identifier: MIT
"""Reads the log that the jobs have written. Its lines are:

begin WHO, end WHO   a job's first and last step. A job that has lost its lock is stopped, and has no end
unnumbered WHO       the job has a permit, but not its number
force WHO            WHO may remove one mark from now on
forgot WHO           WHO has removed the mark, and all earlier callers have ended
"""

import itertools


def overlaps(log):
    running = set()
    for at, (event, who) in enumerate(log):
        if event == "begin":
            yield from (f"overlap: {who} began during the job of {other}" for other in running)
            if [step for step, name in log[at + 1 :] if name == who][:1] == ["end"]:  # a standby may begin again
                running.add(who)
        elif event == "end":
            running.remove(who)


def surplus_runs(log, runs_per_mark):
    left = runs_per_mark
    for event, who in log:
        left = {"force": left + runs_per_mark, "forgot": runs_per_mark, "end": left - 1}.get(event, left)
        if event == "end" and left < 0:
            yield f"mark lost: {who} ran, although no force permitted it"


def older_releases(log):
    releases = [who for event, who in log if event == "begin" and who.startswith("release-")]
    for first, second in itertools.pairwise(releases):
        if second < first:
            yield f"order: {second} ran after {first}"
