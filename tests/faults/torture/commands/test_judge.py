# SPDX-License-Identifier: MIT
"""The judge finds each kind of violation, and excuses no more than it should."""
import judge
import pytest


def job(call, kind, version="current", sequence=0):
    return f"{call} call n {kind} {version} {sequence},{call} ordered,{call} start,{call} alive,{call} exit 0,"


def verdicts(story, store="redis", suspensions=()):
    calls = judge.read(f"{time} {line}" for time, line in enumerate(story.strip(",").split(",")))
    return [f"{cause}: {what}" for cause, what, _, _ in judge.violations(calls, store, suspensions)]


def overtaken(version):
    return f"a call n supersede {version} 0,a ordered," + job("b", "supersede") + "a start,a exit 0,"


@pytest.mark.parametrize("story, expected", [
    (job("a", "once") + job("b", "force"), []),
    (job("a", "force") + job("b", "once"), ["inside: mark lost"]),
    (job("a", "force", "released") + job("b", "once"), ["inside: mark lost"]),
    ("f call n force current 0," + job("a", "once") + job("b", "once") + job("c", "once") + "f exit 0",
     ["inside: mark lost"]),
    (job("a", "once") + "b call n force current 0,c call n force current 0,b start,c start,c exit 0,b exit 0", []),
    (job("a", "once") + "f call n force current 0,f exit 0", ["inside: force ignored"]),
    (job("a", "supersede") + job("b", "supersede") + "a alive", ["inside: overlap"]),
    (job("a", "supersede", sequence=2) + job("b", "supersede", sequence=1), ["inside: older after newer"]),
    (overtaken("current"), ["inside: older after newer"]),
    (overtaken("current") + "a warned", ["inside: older after newer"]),
    (overtaken("released"), ["inside: older after newer"]),
    ("a call n once current 0", ["inside: hung"]),
])
def test_stories(story, expected):
    assert verdicts(story) == expected


def test_only_a_suspension_between_the_two_excuses():
    assert verdicts(overtaken("current"), suspensions=[(5, 6)]) == ["outside: older after newer"]
    assert verdicts(overtaken("current"), suspensions=[(0, 1), (8, 9)]) == ["inside: older after newer"]
