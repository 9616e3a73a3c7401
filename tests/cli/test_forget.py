# SPDX-License-Identifier: MIT
"""`holdfast break` leaves marks alone, and `holdfast forget` removes them, on the store $HF_STORE (default: SQLite)."""

from datetime import date, timedelta

import pytest
from conftest import AWAIT_GO, TODAY

KINDS = pytest.mark.parametrize("options", [("--keep", "1h"), TODAY])


@KINDS
def test_a_break_repeats_no_work(box, options):
    assert box.code("once", *options, box.name, "true") == 0
    broken = box.run("break", "--yes", box.name)
    assert broken.code == 0 and b"0 claims removed" in broken.out and b"holdfast forget" in broken.err
    box.hold(box.name)
    assert b"1 claim removed" in box.run("break", "--yes", box.name).out
    assert box.code("once", *options, box.name, "false") == 0


@KINDS
def test_forgotten_work_runs_again(box, options):
    assert b"no mark" in box.run("forget", box.name).out
    for command, codes in ("true", [0, 0]), ("false", [1, 80]), ("true", [0, 0]):
        assert [box.code("once", *options, "--tries=1", box.name, each) for each in (command, "false")] == codes
        assert b"the mark was removed" in box.run("forget", box.name).out


def test_forget_says_how_to_repeat_a_named_period(box):
    period = ("--every", "0 3 * * *", "--period", f"{date.today() - timedelta(days=2)}T03:00", "--zone", "UTC")
    assert box.code("once", *period, box.name, "true") == 0
    assert b"add --force" in box.run("forget", box.name).err
    assert box.code("once", *period, "--force", box.name, "false") == 1


@KINDS
def test_forget_ends_no_run(box, options):
    running = box.hold(box.name, *options, "--tries=1", subcommand="once", script=AWAIT_GO)
    assert box.code("forget", box.name) == 75
    box.touch("go")
    assert (box.wait(running), box.code("once", *options, box.name, "false")) == (0, 0)
