# SPDX-License-Identifier: MIT
"""`holdfast wait` and `once --after`, on the store $HF_STORE (default: SQLite)."""

import fcntl
import glob
import os
import re
import signal
import time

import pytest

from conftest import AWAIT_GO, ONCE, SHORT_LEASE, TODAY, until

DAY = 86400
MIDDLE = int(time.time() + DAY / 2) % DAY | 1
DAILY = ("--every=day", "--zone=UTC", f"--offset={MIDDLE}s")
HOURLY = ("--every=hour", f"--offset={int(time.time() - 60) % 3600}s")


def start_waiting(box, subcommand, *args):
    with open(box.path("said"), "w") as said:
        waiter = box.start(subcommand, "--verbose", *args, stderr=said)
    until(lambda: "missing" in box.read("said"), "the wait has begun")
    return waiter


def test_all_or_some(box):
    a, b, c = names = [f"{box.name}/{letter}" for letter in "abc"]
    waiter = start_waiting(box, "wait", *names)
    assert (box.code(*ONCE, a, "true"), box.code(*ONCE, b, "false")) == (0, 1)
    late = box.run("wait", "-w0.1", "--count=2", a, *names)
    assert late.code == 75 and f"1 of 2 done; missing: {b}, {c}".encode() in late.err
    assert (box.code(*ONCE, b, "true"), box.code("wait", "-n", "--count=2", *names), waiter.poll()) == (0, 0, None)
    assert (box.code(*ONCE, c, "true"), box.wait(waiter)) == (0, 0)


@pytest.mark.parametrize("schedule, number", [((), signal.SIGKILL), (TODAY, signal.SIGTERM)])
def test_the_end_of_the_last_try_ends_the_wait(box, schedule, number):
    assert box.code(*ONCE, *schedule, "--tries=2", box.name, "false") == 1
    assert box.code("wait", "-n", box.name) == 75
    last = box.hold(box.name, *schedule, "--tries=2", *SHORT_LEASE, subcommand="once")
    waiter = start_waiting(box, *ONCE, "--after", box.name, f"{box.name}-report", "touch", "ran")
    last.send_signal(number)
    assert box.wait(waiter, timeout=60) == 80 and "has failed all its tries" in box.read("said")
    assert box.code("wait", "-n", "--count=1", box.name, f"{box.name}-other") == 75


def test_each_job_counts_in_its_own_period(box):
    daily, hourly, plain = (f"{box.name}/{word}" for word in ("daily", "hourly", "plain"))
    assert box.code("once", *DAILY, "--period=2020-01-01", "--force", daily, "true") == 0
    after = [f"--after={name}" for name in (daily, hourly, plain)]
    report = start_waiting(box, "once", *TODAY, *after, box.name, "-c", "echo report >>log")
    assert box.is_free(box.name)
    assert (box.code("once", *HOURLY, hourly, "true"), box.code(*ONCE, plain, "true")) == (0, 0)
    box.hold(daily, *DAILY, subcommand="once", script=f"{AWAIT_GO}; echo daily >>log")
    until(lambda: "2 of 3" in box.read("said"), "only one is missing")
    box.touch("go")
    assert (box.wait(report), box.lines("log")) == (0, ["daily", "report"])
    assert [box.code("wait", "-n", *schedule, daily) for schedule in (DAILY, HOURLY)] == [0, 75]
    assert box.code("wait", "-n", *DAILY, "--period=2020-01-01", daily) == 0


@pytest.mark.parametrize("schedule", [(), ("--every=100ms",)])
def test_neither_an_earlier_nor_a_later_period_counts(box, schedule):
    assert box.code("once", "--every=100ms", box.name, "true") == 0
    time.sleep(0.2)
    waiter = start_waiting(box, "wait", *schedule, box.name)
    assert box.code("once", "--every=100ms", box.name, "true") == 0
    time.sleep(0.6)
    waiter.terminate()
    assert box.wait(waiter) == 143


def test_a_period_that_is_made_up_counts(box):
    daily, plain = f"{box.name}/daily", f"{box.name}/plain"
    label = box.run("once", *DAILY, daily, "printenv", "HOLDFAST_PERIOD").out.decode().strip()
    assert box.code(*ONCE, plain, "true") == 0
    after = ("-n", "--after", daily, "--after", plain, box.name, "true")
    assert [box.code("once", *DAILY, "--period", period, *after) for period in ("2020-01-01", label)] == [75, 0]
    assert box.code("once", "--every=year", "--period=2020", *after) == 64


def test_a_mark_counts_after_its_expiry_but_not_after_its_removal(box):
    brief, broken, last = (f"{box.name}/{word}" for word in ("brief", "broken", "last"))
    waiter = start_waiting(box, "wait", brief, broken, last)
    assert (box.code("once", "--keep=4", brief, "true"), box.code(*ONCE, broken, "true")) == (0, 0)
    until(lambda: box.code("wait", "-n", brief) == 75, "the mark has expired")
    assert (box.code("forget", broken), box.code(*ONCE, last, "true")) == (0, 0)
    until(lambda: f"missing: {broken}\n" in box.read("said"), "only the broken work is missing")
    assert (box.code(*ONCE, broken, "true"), box.wait(waiter)) == (0, 0)


def test_work_that_is_done_does_not_wait(box):
    assert box.code("once", *TODAY, box.name, "true") == 0
    assert box.code("once", *TODAY, "--after=never", box.name, "false") == 0
    assert box.code("once", *TODAY, "--after=never", "--force", "-n", box.name, "false") == 75
    assert box.code("wait", "-n", box.name) == 0


def test_lost_output_is_no_input(box):
    with open("/dev/full", "w") as full:
        assert box.code("once", *TODAY, box.name, "echo", "rows", stdout=full) == 71
    waited = box.run("wait", box.name)
    assert waited.code == 80 and b"lost its output" in waited.err
    assert box.code("jobs", "--check", box.name) == 82
    assert box.code("once", *TODAY, "-n", "--after=never", box.name, "true") == 81


@pytest.mark.parametrize("work, code", [("input", 0), ("never", 75)])
def test_its_own_mark_is_removed_after_it_was_read(box, work, code):
    """The caller blocks while it traces the reading of its mark."""
    assert [box.code(*ONCE, name, "true") for name in (f"{box.name}/input", box.name)] == [0, 0]
    reader, writer = os.pipe()
    os.write(writer, b"." * fcntl.fcntl(writer, fcntl.F_SETPIPE_SZ, 4096))
    caller = box.start(*ONCE, "--tries=1", "--server-timeout=60", "-n", "--after", f"{box.name}/{work}", box.name,
                       "touch", "ran", stderr=writer, env=dict(box.env, HOLDFAST_TRACE="1"))
    os.close(writer)
    until(lambda: any("pipe_write" in box.read(path) for path in glob.glob(f"/proc/{caller.pid}/task/*/wchan")),
          "the mark was read")
    assert box.code("forget", box.name) == 0
    with open(reader) as trace:
        assert "marked" not in trace.read()
    assert (box.wait(caller), os.path.exists(box.path("ran"))) == (code, code == 0)


def test_a_thousand_names_cost_two_listings(box):
    names = [f"{box.name}/{number}" for number in range(1000)]
    assert box.code(*ONCE, names[500], "true") == 0
    waited = box.run("wait", "-n", *names, env=dict(box.env, HOLDFAST_TRACE="1"))
    assert waited.code == 75 and b"1 of 1000 done" in waited.err
    assert re.findall(rb"\b(attempt|release|list)", waited.err) == [b"list"] * 2


@pytest.mark.parametrize("args", ["wait", "wait --count=2 a a", "wait --zone=UTC a", "once --keep=1d --after=a a true"])
def test_wrong_arguments(sandbox, args):
    assert sandbox.code(*args.split()) == 64


def test_a_later_success_of_a_shorter_period_is_enough(box):
    feed = f"{box.name}/feed"
    assert box.code("once", "--every=1s", feed, "false") == 1
    report = start_waiting(box, "once", *TODAY, "--after", feed, box.name, "touch", "ran")
    time.sleep(1)
    assert box.code("once", "--every=1s", feed, "true") == 0
    assert box.wait(report) == 0 and os.path.exists(box.path("ran"))


@pytest.mark.parametrize("call", ["wait -n {}", "wait -n --every=day {}", "once --keep=1d -n --after {} job true"])
def test_a_name_without_a_trace_is_pointed_out(box, call):
    typo, running, expected, failed = (f"{box.name}/{word}" for word in ("typo", "running", "expected", "failed"))
    box.hold(running, subcommand="once")
    assert box.code("jobs", "--expect", *TODAY, expected) == 0
    assert box.code("once", *TODAY, failed, "false") == 1
    for name in typo, running, expected, failed:
        waited = box.run(*call.format(name).split())
        assert waited.code == 75 and (f'no trace of "{name}"'.encode() in waited.err) == (name == typo)


@pytest.mark.parametrize("words, code", [
    ("--after @a @b @c sales -- true", 64),
    ("--after @a @b sales -c true", 64),
    ("--after @a @b @c sales true", 64),
    ("--after @a @b sales true", 64),
    ("--after @a @b test sales -- true", 64),
    ("--reload-signal HUP @b sales -- true", 64),
    ("--note two @b sales -- true", 64),
    ("@b --force -- true", 127),
])
def test_stray_words_do_not_end_in_a_skip(box, words, code):
    for name in f"{box.name}/a", f"{box.name}/b", f"{box.name}/c", "test":
        assert box.code(*ONCE, "-q", name, "true") == 0
    refused = box.run(*ONCE, "-n", *words.replace("@", f"{box.name}/").split())
    assert refused.code == code and b"put options before" in refused.err


def test_a_command_may_have_dashes_and_the_name_of_its_input(box):
    assert box.code(*ONCE, "-q", "echo", "true") == 0
    assert box.run(*ONCE, "--after", "echo", box.name, "echo", "a", "--", "b").out == b"a -- b\n"
    assert box.code(*ONCE, "--after", "echo", box.name, "echo", "a", "--", "b") == 0
    assert box.code(*ONCE, "--after", "echo", box.name, "./made-by-the-input", "--", "b") == 0


def test_an_input_that_is_undone_during_the_wait_for_the_lock(box):
    load = f"{box.name}/load"
    assert box.code("once", *TODAY, load, "true") == 0
    other = box.hold(box.name, script=AWAIT_GO)
    with open(box.path("said"), "w") as said:
        report = box.start("once", "--verbose", *TODAY, "--after", load, box.name, "touch", "ran", stderr=said)
    until(lambda: "waiting" in box.read("said"), "the report waits for its lock")
    assert box.code("once", *TODAY, "--force", "--tries=1", load, "-c", "sleep 0.3; false") == 1
    box.touch("go")
    assert (box.wait(other), box.wait(report), os.path.exists(box.path("ran"))) == (0, 80, False)
