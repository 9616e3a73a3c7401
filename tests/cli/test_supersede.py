# SPDX-License-Identifier: MIT
"""The order of callers with --supersede, on the store $HF_STORE (default: SQLite)."""

import contextlib
import fcntl
import os
import random
import threading
import time

import pytest

from conftest import AWAIT_GO, state, until

HAS_MARKS = not os.environ.get("HF_STORE", "").startswith("redlock:")
SKEW_LIBRARY = os.environ.get("HF_SKEW_LIBRARY")


def deploy(box, release, *options, **how):
    return box.start("run", "--supersede", *options, box.name, "-c", f"echo {release} >>deployed", **how)


def deploy_build(box, number):
    return deploy(box, number, "--sequence", str(number))


def await_place(box, waiter):
    until(lambda: [c["pid"] for c in box.claims(f"{box.name}#holdfast-queue-0")] == [waiter.pid], "it has the place")


@contextlib.contextmanager
def held_back(box, release, *options):
    """Starts a caller that blocks in a warning, before it opens the store. It goes on after the block, and ends."""
    reader, writer = os.pipe()
    os.write(writer, b"." * fcntl.fcntl(writer, fcntl.F_SETPIPE_SZ, 4096))
    caller = deploy(box, release, "--on-loss=kill", "--grace=1", *options, stderr=writer)
    os.close(writer)
    until(lambda: state(caller.pid) == "S", "its warning blocks")
    time.sleep(0.002)  # of two callers that start in the same millisecond, neither is newer
    with open(reader) as messages:
        yield caller
        caller.messages = messages.read()


@pytest.mark.parametrize("kind", [[], ["-x"]])
def test_an_older_caller_arrives_after_the_newer_one_has_ended(box, kind):
    with held_back(box, 1, *kind) as older:
        assert box.wait(deploy(box, 2, *kind)) == 0
    assert box.wait(older) == 77 and "superseded" in older.messages
    assert box.wait(deploy(box, 3, *kind)) == 0 and box.lines("deployed") == ["2", "3"]


def test_the_record_is_silent_and_hidden(box):
    caller = deploy(box, 1)
    assert box.wait(caller) == 0 and caller.err == b""
    assert b"newest" not in box.run("ls").out + box.run("ls", "--done").out + box.run("metrics").out


if SKEW_LIBRARY:

    @pytest.mark.parametrize("seconds", [-3600, 3600])
    def test_a_wrong_clock_blocks_no_later_caller(box, seconds):
        wrong = box.with_clock(seconds)
        assert [box.wait(deploy(box, 1, env=env)) for env in (box.env, wrong, box.env)] == [0, 0, 0]


if HAS_MARKS:

    def test_the_sequence_outranks_the_start(box):
        with held_back(box, 10, "--sequence", "10") as higher:
            assert box.wait(deploy_build(box, 9)) == 0
        assert [box.wait(higher), box.wait(deploy_build(box, 9)), box.wait(deploy_build(box, 10))] == [0, 77, 0]
        assert box.lines("deployed") == ["9", "10", "10"]

    def test_a_slow_release_does_not_undo_a_later_rollback(box):
        assert box.wait(deploy_build(box, 10)) == 0
        with held_back(box, 12, "--sequence", "12") as slow:
            assert box.wait(deploy(box, "rollback")) == 0
        assert box.wait(slow) == 77 and box.lines("deployed") == ["10", "rollback"]

    def test_a_slow_release_admits_no_stale_caller_without_a_number(box):
        """The slow release started before the stale caller, which is still older than release 10."""
        with contextlib.ExitStack() as first:
            slow = first.enter_context(held_back(box, 11, "--sequence", "11"))
            time.sleep(0.05)
            with held_back(box, "stale") as stale:
                time.sleep(0.05)
                assert box.wait(deploy_build(box, 10)) == 0
                first.close()
                assert box.wait(slow) == 0
        assert box.wait(stale) == 77 and box.lines("deployed") == ["10", "11"]

    def test_a_stale_caller_without_a_number_does_not_remove_a_slow_release(box):
        with contextlib.ExitStack() as first:
            slow = first.enter_context(held_back(box, 11, "--sequence", "11"))
            time.sleep(0.05)
            with held_back(box, "stale") as stale:
                time.sleep(0.05)
                assert box.wait(deploy_build(box, 10)) == 0
                holder = box.hold(box.name, script=AWAIT_GO)
                threading.Thread(target=first.close).start()
                pid = 0 if box.store.startswith("redis-cluster") else slow.pid  # it lists no waiter's
                until(lambda: pid in [claim["pid"] or 0 for claim in box.claims(box.name)], "release 11 waits")
        box.touch("go")
        assert [box.wait(caller) for caller in (holder, stale, slow)] == [0, 77, 0]
        assert box.lines("deployed") == ["10", "11"]

    def test_both_remedies_for_an_outdated_number_work(box):
        record = f"{box.name}#holdfast-newest-0"
        assert box.wait(deploy_build(box, 7)) == box.wait(deploy(box, "rollback")) == 0
        outdated = deploy_build(box, 0)
        assert box.wait(outdated) == 77 and record.encode() in outdated.err
        assert box.code("forget", record) == box.wait(deploy_build(box, 0)) == 0

    @pytest.mark.parametrize("options", [[], ["--sequence", "8"]])
    def test_an_outdated_number_removes_no_waiter(box, options):
        assert box.wait(deploy_build(box, 7)) == 0
        box.hold(box.name, script=AWAIT_GO)
        waiter = deploy(box, 8, *options)
        await_place(box, waiter)
        assert box.wait(deploy_build(box, 6)) == 77
        box.touch("go")
        assert box.wait(waiter) == 0

    def test_a_crowd_deploys_in_order_and_ends_with_the_newest(box):
        callers = [deploy_build(box, number) for number in random.sample(range(16), 16)]
        assert {box.wait(caller) for caller in callers} <= {0, 77}
        deployed = [int(line) for line in box.lines("deployed")]
        assert deployed == sorted(deployed) and deployed[-1] == 15
