# SPDX-License-Identifier: MIT
"""Whether a job runs, and when it is due, if one host's clock is wrong, on the store $HF_STORE (default: SQLite)."""

import json
import os
import socket
import time

import pytest

from conftest import AWAIT_GO, until

HOUR, DAY = 3600, 86400
SKEWS = [8 * HOUR, -8 * HOUR, 3650 * DAY, -3650 * DAY]
HOURLY = ("--every=hour", f"--offset={int(time.time() + HOUR / 2) % HOUR}s")  # now is the middle of these two
DAILY = ("--every=day", "--zone=UTC", f"--offset={int(time.time() + DAY / 2) % DAY}s")
HAS_CLOCK = not os.environ.get("HF_STORE", "sqlite").startswith(("sqlite", "etcd"))


def run_at(box, skew, schedule, command):
    """The call names the period of its own clock. It so leaves what a client of 0.10.0 did, which asked no store."""
    env = box.with_clock(skew)
    label = box.run("once", "--store=memory:", *schedule, "label", "-c", "echo $HOLDFAST_PERIOD", env=env).out
    return box.code("once", *schedule, f"--period={label.decode().strip()}", box.name, command, env=env)


def job_of(box, name=None, **how):
    return json.loads(box.run("show", "--json", name or box.name, **how).out)["jobs"][0]


def due_of_control(box, schedule, command="true"):
    box.run("once", *schedule, f"{box.name}-control", command)
    return job_of(box, f"{box.name}-control")["due_ms"]


@pytest.mark.parametrize("every, seconds", [("1s", 1), ("day", DAY), ("7d", 7 * DAY), ("360d", 360 * DAY)])
def test_a_right_clock_moves_nothing(box, every, seconds):
    assert box.code("once", "--every", every, "--zone=UTC", box.name, "true") == 0
    job = job_of(box)
    assert (job["skew_ms"], job["skewed_host"]) == (0, None)
    assert seconds - 30 < (job["due_ms"] - job["last_success_ms"]) / 1000 < 2 * seconds + 30


if not HAS_CLOCK:

    @pytest.mark.parametrize("skew", [8 * HOUR, 3650 * DAY])
    def test_a_clock_that_is_ahead_silences_nothing(box, skew):
        assert box.code("once", "--every=1s", box.name, "true", env=box.with_clock(skew)) == 0
        until(lambda: job_of(box)["missed"], "the job is missed")
        assert box.code("once", "--every=1s", box.name, "false") == 1
        shown = box.run("show", box.name).out.decode()
        assert "MISSED" in shown and f"wrong clock:  {socket.gethostname()} was " in shown
        series = f'name="{box.name}",host="{socket.gethostname()}"}} '
        (line,) = [line for line in box.run("metrics").out.decode().splitlines() if series in line]
        assert line.startswith("holdfast_job_clock_skew_seconds{") and abs(float(line.split()[-1]) - skew) < HOUR


if HAS_CLOCK:

    @pytest.mark.parametrize("schedule, skew", [(DAILY, DAY), (DAILY, -3 * DAY), (HOURLY, HOUR), (HOURLY, -2 * HOUR)])
    def test_a_far_clock_is_refused(box, schedule, skew):
        for _ in range(2):
            call = box.run("once", *schedule, "--tries=2", box.name, "echo", "ran", env=box.with_clock(skew))
            assert (call.code, call.out) == (64, b"") and b"correct the wrong clock" in call.err
        assert run_at(box, skew, (*schedule, "--tries=2"), "false") == 1
        assert box.code("once", *schedule, box.name, "true", env=box.with_clock(skew)) == 64

    @pytest.mark.parametrize("every, skew", [("1s", 20), ("1s", -20), ("* * * * *", 40), ("day", -DAY // 2)])
    def test_a_near_clock_is_accepted(box, every, skew):
        assert box.code("once", "--every", every, box.name, "true", env=box.with_clock(skew)) == 0

    def test_a_near_clock_may_begin_a_period_early(box):
        schedule = "--every=day", "--zone=UTC", f"--offset={int(time.time() + 200) % DAY}s"
        assert box.code("once", *schedule, box.name, "true", env=box.with_clock(210)) == 0

    def test_a_far_clock_leaves_a_mark_that_outlasts_its_period(box):
        line = "once", *DAILY, box.name, "-c", "echo $HOLDFAST_PERIOD"
        label = box.run(*line, env=box.with_clock(11 * HOUR)).out.decode().strip()
        [mark] = json.loads(box.run("show", "--json", f"{box.name}#holdfast-period-day-{label}").out)["marks"]
        assert mark["left_ms"] > 59 * HOUR * 1000


if os.environ.get("HF_STORE"):  # SQLite has no clock of its own

    @pytest.mark.parametrize("command", ["true", "false"])
    @pytest.mark.parametrize("skew", SKEWS)
    def test_a_run_counts_for_the_time_of_the_store(box, skew, command):
        run_at(box, skew, HOURLY, command)
        job = job_of(box)
        assert job["due_ms"] == due_of_control(box, HOURLY, command) and not job["missed"]
        assert abs(job["skew_ms"] / 1000 - skew) < 60
        assert box.code("once", *HOURLY, box.name, "true") == 0 and job_of(box)["skew_ms"] == 0

    @pytest.mark.parametrize("skew", SKEWS[:2] if HAS_CLOCK else SKEWS)
    def test_the_clock_is_corrected_during_the_run(box, skew):
        schedule = DAILY if HAS_CLOCK else HOURLY
        run = box.hold(box.name, *schedule, subcommand="once", script=AWAIT_GO, env=box.with_clock(skew))
        box.with_clock(0)
        box.touch("go")
        assert box.wait(run) == 0 and job_of(box)["due_ms"] == due_of_control(box, schedule)

    @pytest.mark.parametrize("skew", SKEWS[:2])
    def test_a_wrong_clock_with_the_right_label_moves_nothing(box, skew):
        assert box.code("once", *DAILY, box.name, "true", env=box.with_clock(skew)) == 0
        assert job_of(box)["due_ms"] == due_of_control(box, DAILY)

    @pytest.mark.parametrize("skew", SKEWS)
    def test_the_clock_of_the_monitor_is_wrong(box, skew):
        assert box.code("once", *HOURLY, box.name, "true") == 0
        seen = job_of(box, env=box.with_clock(skew))
        assert (seen["due_ms"] - skew * 1000, seen["missed"], seen["skew_ms"]) == (job_of(box)["due_ms"], False, 0)


def test_a_clock_that_is_ahead_does_not_remove_the_fifo_of_a_starting_client(sandbox):
    assert sandbox.code("run", "name", "true") == 0
    unfinished = sandbox.path("locks.db-clients/new-" + "0" * 32)
    os.mkfifo(unfinished)
    assert sandbox.code("run", "name", "true", env=sandbox.with_clock(DAY)) == 0
    assert os.path.exists(unfinished)
