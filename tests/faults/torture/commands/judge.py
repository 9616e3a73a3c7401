# SPDX-License-Identifier: MIT
"""Finds violations in the log that callers and jobs append to. The order of its lines decides, not their times."""
import math
from dataclasses import dataclass, field

EXPECTED_CODES = {0, 69, 71, 75, 77, 79}
RESOLUTION_S = 0.01  # of the log's times


@dataclass(eq=False)
class Call:
    id: str
    name: str
    kind: str
    released: bool
    sequence: int
    code: int = None
    line: dict = field(default_factory=dict)  # of each event's last occurrence
    time: dict = field(default_factory=dict)

    @property
    def last_alive(self):
        return self.line.get("alive", self.line["start"])

    @property
    def forces_until(self):
        """A force has had its effect when its own job starts."""
        return self.line.get("start", self.line.get("exit", math.inf))


def read(lines):
    calls = {}
    for number, line in enumerate(lines):
        time, call, event, *rest = line.split()
        if event == "call":
            calls[call] = Call(call, rest[0], rest[1], rest[2] == "released", int(rest[3]))
        if event == "exit":
            calls[call].code = int(rest[0])
        calls[call].line[event], calls[call].time[event] = number, float(time)
    return list(calls.values())


def overlaps(runs):
    return [("overlap", a, b) for i, b in enumerate(runs) for a in runs[:i] if a.last_alive > b.line["start"]]


def is_older(a, b):
    return a.sequence < b.sequence if a.sequence else a.line["ordered"] < b.line["call"]


def reversals(runs):
    return [("older after newer", a, b) for i, b in enumerate(runs) for a in runs[:i] if is_older(b, a)]


def lost_marks(runs, forces):
    """Each run that follows a success uses up one force that was under way between the two."""
    unused = sorted(forces, key=lambda force: force.forces_until)
    for a, b in zip(runs, runs[1:]):
        if a.code != 0:
            continue
        fitting = [f for f in unused if f.line["call"] < b.line["start"] and f.forces_until > a.last_alive]
        if fitting:
            unused.remove(fitting[0])
        else:
            yield "mark lost", a, b


def ignored_forces(runs, forces):
    return [("force ignored", f, f) for f in forces
            if f.code == 0 and not any(f.line["call"] < run.line["start"] < f.line["exit"] for run in runs)]


def wrong_exits(calls):
    for call in calls:
        if call.code not in EXPECTED_CODES and "kill" not in call.line:
            yield "hung" if call.code is None else f"exit code {call.code}", call, call
        elif call.kind == "supersede" and call.code == 0 and "start" not in call.line:
            yield "success without a run", call, call


def is_outside(what, a, b, suspensions):
    if what not in ("overlap", "mark lost", "older after newer", "force ignored"):
        return False
    until = b.time["exit" if a is b else "start"] + RESOLUTION_S
    return any(begin <= until and end >= a.time["call"] for begin, end in suspensions)


def violations(calls, store, suspensions):
    """Yields (cause, what, earlier call, later call). The cause is "warned", "outside" or "inside"."""
    for name in sorted({call.name for call in calls}):
        own = [call for call in calls if call.name == name]
        runs = sorted((call for call in own if "start" in call.line), key=lambda call: call.line["start"])
        forces = [call for call in own if call.kind == "force"]
        found = [*overlaps(runs), *wrong_exits(own), *ignored_forces(runs, forces)]
        found += reversals(runs) if own[0].kind == "supersede" else lost_marks(runs, forces)
        for what, a, b in found:
            if store == "redlock" and what == "older after newer" and "warned" in b.line:
                yield "warned", what, a, b
            else:
                yield "outside" if is_outside(what, a, b, suspensions) else "inside", what, a, b
