# SPDX-License-Identifier: MIT
"""`holdfast once --every`. The tests of the core cover the calendar."""
import time

import pytest

from agent import Agent
from conftest import AWAIT_GO, HOLDFAST, ONCE, TODAY

PRINT = ("printenv", "HOLDFAST_PERIOD")
TOLERANCE = 5  # the last seconds of a period count for the next one


def test_a_period_has_one_success(sandbox):
    assert sandbox.code("once", *TODAY, "n", "false") == 1
    label = sandbox.run("once", *TODAY, "--result", "n", *PRINT).out
    again = sandbox.run("once", *TODAY, "--result", "n", "false")
    assert (again.code, again.out, again.err) == (0, label, b"")
    assert b"done for " + label.strip() in sandbox.run("once", *TODAY, "--verbose", "n", "false").err


def test_a_slow_run_neither_swallows_nor_overlaps_the_next_period(sandbox):
    note = "echo $HOLDFAST_PERIOD >>periods"
    slow = sandbox.hold("n", "--every", "500ms", subcommand="once", script=f"{AWAIT_GO}; {note}")
    time.sleep(0.6)
    following = sandbox.start("once", "--every", "500ms", "-w", "60", "n", "-c", note)
    sandbox.await_waiter("n")
    sandbox.touch("go")
    assert (sandbox.wait(slow), sandbox.wait(following)) == (0, 0)
    assert len(set(sandbox.lines("periods"))) == 2


@pytest.mark.parametrize("zone, offset, hours", [("UTC", "0", 0), ("Asia/Tokyo", "-15h", 24), ("UTC", "23:30", -23.5),
                                                 ("-05:00", "+18h30m", -23.5)])
def test_zone_and_offset_choose_the_day(sandbox, zone, offset, hours):
    def day():
        return time.strftime("%F\n", time.gmtime(time.time() + TOLERANCE + hours * 3600)).encode()
    before = day()
    assert sandbox.run("once", "--every", "day", "--zone", zone, "--offset", offset, "n", *PRINT).out in (before, day())


def test_period_and_mark_pass_through_run_but_not_through_once(sandbox):
    script = ("-c", "echo $HOLDFAST_MARK $HOLDFAST_PERIOD")
    mark, label = sandbox.run("once", *TODAY, "a", HOLDFAST, "run", "inner", *script).out.split()
    assert mark.startswith(b"a#") and mark.endswith(label)
    assert sandbox.run("once", *TODAY, "b", HOLDFAST, *ONCE, "inner", *script).out == b"inner\n"


def test_tries_end_for_the_period(sandbox):
    first, second = (sandbox.run("once", *TODAY, "--tries", "1", "n", "false") for _ in range(2))
    assert (first.code, second.code) == (1, 80) and b"in the next period" in second.err


def test_an_invalid_period_runs_nothing(sandbox):
    for options in "--every=", "--every=often", "--zone=UTC", "--offset=1h":
        assert sandbox.code(*ONCE, options, "n", "false") == 64, options
    for options in ("--zone=", "--zone=Mars/Base", "--offset=", "--offset=1h30", "--offset=3:60", "--offset=2d",
                    "--offset=3", "--offset=0330"):
        assert sandbox.code("once", "--every=day", options, "n", "false") == 64, options


def test_breaking_the_claim_of_a_frozen_run_frees_its_period(sandbox):
    sandbox.suspend(sandbox.hold("n", *TODAY, "--lease", "1h", subcommand="once"))
    [holder] = sandbox.claims("n")
    assert b" 1 claim removed" in sandbox.run("break", "--yes", "--claim", holder["claim"], "n").out
    assert sandbox.run("once", *TODAY, "-n", "n", "echo", "ran").out == b"ran\n"


def test_a_period_that_is_held_without_the_name_is_shown_and_broken(sandbox):
    period = sandbox.run("once", *TODAY, "n", "-c", "echo $HOLDFAST_MARK; false").out.strip()
    agent = Agent(sandbox)
    assert agent.call("mutex", names=[period.decode()], derived=1)["status"] == "HF_OK"
    assert len(sandbox.claims("n")) == 1
    assert b" 1 claim removed" in sandbox.run("break", "--yes", "n").out
    assert sandbox.code("once", *TODAY, "-n", "n", "true") == 0


def test_an_option_after_the_name_gets_a_hint(sandbox):
    done = sandbox.run("once", "n", "--every", "day", "--", "true")
    assert done.code == 64 and b"--every before NAME" in done.err
    done = sandbox.run(*ONCE, "n", "--every", "day", "--", "true")
    assert done.code == 127 and b"put options before" in done.err
