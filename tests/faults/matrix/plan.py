# SPDX-License-Identifier: MIT
"""Chooses the cells of a store, so that each two values that go together meet in one of them.

A cell below the floor proves little about its options. So a pair counts as covered only above the floor, unless it
cannot be there.
"""

import itertools
import random
from collections.abc import Iterable, Iterator

from cell import Cell
from factors import APART, COMMANDS, FRAME, MISUSES, factors_of

Setting = tuple[str, str]  # a factor's name and a label
Goal = frozenset[Setting]  # settings that must meet

WITHOUT_TLS = (("tls", "no"), ("tls", "off"), ("sentinel-tls", "same"))


def settings_in(text: str) -> list[Setting]:
    name, labels = text.split(":")
    return [(name, label) for label in labels.split(",")]


def pairs(settings: Iterable[Setting]) -> set[Goal]:
    return {frozenset(pair) for pair in itertools.combinations(settings, 2) if pair[0][0] != pair[1][0]}


class Planner:
    """`only` restricts factors to some of their labels."""

    def __init__(self, store: str, seed: int, only: dict[str, list[str]]) -> None:
        self.store, self.random = store, random.Random(f"{seed} {store}")
        self.factors = factors_of(store)
        self.apart = {frozenset((a, b)) for one, other in APART for a in settings_in(one) for b in settings_in(other)}
        for name, factor in self.factors.items():
            for command, label in itertools.product(set(COMMANDS) - set(factor.commands), list(factor.values)[1:]):
                self.apart.add(frozenset((("command", command), (name, label))))
        self.choices = {
            name: [
                (name, label)
                for label in factor.values
                if label in only.get(name, [label]) and self.fits((name, label), [("store", store)])
            ]
            or [(name, factor.default)]
            for name, factor in self.factors.items()
        }
        frames = itertools.product(*(self.choices[factor.name] for factor in FRAME))
        self.frames = [frame for frame in frames if not pairs(frame) & self.apart]
        self.sound = [frame for frame in self.frames if self.is_sound(frame)]
        self.open = pairs(itertools.chain(*self.choices.values())) - self.apart
        # Most faults of timing need three factors.
        stories = [story for story in self.choices["story"] if story[1] in ("healthy", "outage")]
        for three in itertools.product(stories, self.choices["lease"], self.choices["delay"]):
            self.open.add(frozenset((*three, ("term", "renewed"), ("command", "run"))))

    def fits(self, setting: Setting, others: Iterable[Setting]) -> bool:
        return all(
            frozenset((setting, other)) not in self.apart and (other[0] != setting[0] or other == setting)
            for other in others
        )

    def gain(self, setting: Setting, others: Iterable[Setting]) -> float:
        """The open pairs that a setting would cover. Chance breaks ties, but not in favour of TLS, which is costly."""
        tie = 0.9 if setting in WITHOUT_TLS else self.random.random()
        return sum(frozenset((setting, other)) in self.open for other in others) + tie

    def is_sound(self, frame: Iterable[Setting]) -> bool:
        cell = Cell(self.store, dict(frame))
        return not cell.below_floor(cell.round_trip)

    def frame_for(self, goal: Goal) -> tuple[Setting, ...] | None:
        for frames in self.sound, self.frames:
            shuffled = self.random.sample(frames, len(frames))
            fitting = (frame for frame in shuffled if all(self.fits(setting, frame) for setting in goal))
            if some := list(itertools.islice(fitting, 20)):
                return max(some, key=lambda frame: len(pairs(frame) & self.open))
        return None

    def cell_for(self, goal: Goal) -> Cell | None:
        frame = self.frame_for(goal)
        if frame is None:
            return None
        chosen = dict(frame) | dict(sorted(goal))
        for name in self.random.sample(list(self.factors), len(self.factors)):
            if name not in chosen:
                fitting = [setting for setting in self.choices[name] if self.fits(setting, chosen.items())]
                chosen[name] = max(fitting, key=lambda setting: self.gain(setting, chosen.items()))[1]
        if self.is_sound(frame):
            self.open -= pairs(chosen.items())
        unusual = (name for name, factor in self.factors.items() if chosen[name] != factor.default)
        return Cell(self.store, {name: chosen[name] for name in unusual})

    def cells(self) -> Iterator[Cell]:
        goals = sorted(self.open, key=sorted)
        self.random.shuffle(goals)
        goals.sort(key=len, reverse=True)
        return (cell for goal in goals if goal in self.open and (cell := self.cell_for(goal)))


def misuses(store: str) -> list[Cell]:
    return [Cell(store, {"misuse": name}) for name, misuse in MISUSES.items() if store in misuse.stores]


def whole(store: str, seed: int) -> list[Cell]:
    return [*Planner(store, seed, {}).cells(), *misuses(store)]


def small_slice(store: str, seed: int) -> list[Cell]:
    """One cell for each story, and three misuses. The lease outlasts a busy machine's pauses, yet takes a minute."""
    only = {"lease": ["10"], "votes": ["durable"], "at-least": ["no"]}
    if store in ("redis-sentinel", "redis-cluster", "redlock"):  # each command would shake hands with many servers
        only |= {"tls": ["no"], "sentinel-tls": ["same"]}
    planner = Planner(store, seed, only)
    cells = (planner.cell_for(frozenset([story])) for story in planner.choices["story"])
    return [*filter(None, cells), *planner.random.sample(misuses(store), 3)]
