# SPDX-License-Identifier: MIT
"""The wait of `holdfast once --force`."""

import signal
import time

import pytest

from conftest import AWAIT_GO, ONCE, TODAY, until


def test_force_keeps_its_place_in_the_queue(box):
    assert box.code(*ONCE, box.name, "true") == 0
    box.hold(box.name, script=AWAIT_GO)
    forced = box.start(*ONCE, "--force", box.name, "echo", "ran")
    box.await_waiter(box.name)
    before = [claim["claim"] for claim in box.claims(box.name)]
    time.sleep(1.2)
    assert [claim["claim"] for claim in box.claims(box.name)] == before
    box.touch("go")
    assert box.wait(forced) == 0


@pytest.mark.parametrize("options", [(), ("--tries", "1"), TODAY])
def test_a_waiter_does_not_take_the_forced_run(box, options):
    def start(*args):
        caller = box.start(*ONCE, "--fair", *options, *args)
        until(lambda: caller.pid in [claim["pid"] for claim in box.claims(box.name)], "it has a claim")
        return caller

    callers = [start(box.name, "-c", f"{AWAIT_GO}; echo first >>runs"),
               start("--force", box.name, "-c", "echo forced >>runs"),
               start(box.name, "-c", "echo plain >>runs")]
    box.touch("go")
    assert [box.wait(caller) for caller in callers] == [0, 0, 0]
    assert box.lines("runs") == ["first", "forced"]


def test_a_signal_ends_the_wait_and_keeps_the_mark(box):
    assert box.code(*ONCE, box.name, "true") == 0
    holder = box.hold(box.name, script=AWAIT_GO)
    forced = box.start(*ONCE, "--force", box.name, "true")
    box.await_waiter(box.name)
    forced.send_signal(signal.SIGTERM)
    assert box.wait(forced) == 128 + signal.SIGTERM
    assert len(box.claims(box.name)) == 1
    box.touch("go")
    assert (box.wait(holder), box.code(*ONCE, box.name, "false")) == (0, 0)
