# SPDX-License-Identifier: MIT
"""A `run -s` inside a `run -s` of the same name, while a writer waits for the outer one."""
import os
import signal
import time

import pytest

from conftest import AWAIT_GO, HOLDFAST, SHORT_LEASE, until

HAS_TOKENS = not os.environ.get("HF_STORE", "").startswith("zookeeper:")
INNER = f"'{HOLDFAST}' run -s"
SLOW = "'echo inner >>log; until [ -e finish ]; do sleep 0.05; done; echo end >>log'"


def start(box, script, *options):
    """Returns the outer reader and the writer. The script begins when a new reader would have to wait."""
    box.env["N"] = box.name
    outer = box.hold(box.name, "-s", *options, script=f"{AWAIT_GO}; {script}")
    writer = box.start("run", "-x", box.name, "-c", "echo writer >>log")
    until(lambda: box.code("run", "-n", "-s", box.name, "true") == 75, "the writer waits")
    box.touch("go")
    return outer, writer


@pytest.mark.parametrize("script", [
    "{inner} $N {work}",
    "{inner} -w 10m $N {work}",
    "{inner} $N {inner} $N {work}",
    "{inner} $N {work} & wait",
    "env -u HOLDFAST_NAME {inner} $N {work}",
])
def test_the_inner_reader_runs_before_the_writer(box, script):
    outer, writer = start(box, script.format(inner=INNER, work="-c 'echo inner >>log'"))
    assert (box.wait(outer), box.wait(writer), outer.err) == (0, 0, b"")
    assert box.lines("log") == ["inner", "writer"]


def test_the_outer_lock_lasts_as_long_as_its_borrower(box):
    outer, writer = start(box, f"setsid {INNER} $N -c {SLOW} & until [ -s log ]; do sleep 0.05; done")
    until(lambda: box.lines("log"), "the inner reader runs")
    time.sleep(0.5)
    box.touch("finish")
    assert (box.wait(outer), box.wait(writer)) == (0, 0)
    assert box.lines("log") == ["inner", "end", "writer"]


def test_a_borrower_ends_with_a_killed_lender(box):
    outer, writer = start(box, f"{INNER} --on-loss ignore $N -c {SLOW}", *SHORT_LEASE)
    until(lambda: box.lines("log"), "the inner reader runs")
    outer.send_signal(signal.SIGKILL)
    assert box.wait(writer) == 0
    box.touch("finish")
    box.wait(outer)
    assert box.lines("log") == ["inner", "writer"]


@pytest.mark.parametrize("outer_options, inner, code", [
    ("", f"{INNER} -n $N true", 75),
    ("", f"{INNER} --at-least 1m $N true", 76),
    ("", f"'{HOLDFAST}' lock -s --lease 1m $N", 76 if HAS_TOKENS else 69),
    ("--on-loss ignore", f"{INNER} $N true", 76),
    ("", f"{INNER} --max-hold 1s $N sleep 60", 79),
    ("", f"{INNER} --supersede $N true", 76),
], ids=["-n", "--at-least", "lock", "ignore", "--max-hold", "--supersede"])
def test_the_options_of_both_readers_hold(box, outer_options, inner, code):
    outer, writer = start(box, inner, *outer_options.split())
    assert (box.wait(outer), box.wait(writer)) == (code, 0)
