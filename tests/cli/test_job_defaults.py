# SPDX-License-Identifier: MIT
"""With no option but --every, no job is repeated, lost or called healthy. The clock is that of test_days.py."""

import subprocess
from datetime import datetime, timedelta

import pytest
from conftest import AWAIT_GO, CLOSED_ADDRESS, until
from test_cron import cron, days  # noqa: F401
from test_days import BERLIN, daily

NIGHTLY = "--every=0 3 * * *"


def run_in(days, zone, *options):
    return days.sandbox.run("once", *options, "job", "echo", "ran", env=dict(days.sandbox.env, TZ=zone))


def check(days):
    return days.sandbox.code("jobs", "--check")


@pytest.mark.parametrize("when", ["03-01 04:00", "03-01 12:00", "03-02 04:00"])
def test_another_default_zone_is_refused(days, when):
    assert run_in(days.at("03-01 03:00"), "Europe/Berlin", NIGHTLY).out == b"ran\n"
    refused = run_in(days.at(when), "UTC", NIGHTLY)
    assert (refused.code, refused.out) == (64, b"") and b"UTC+01:00" in refused.err and b"--zone" in refused.err
    assert run_in(days, "Europe/Berlin", NIGHTLY, "--zone=default:UTC").code == 64
    assert run_in(days.at("03-03 03:00"), "Europe/Berlin", NIGHTLY, "-n").out == b"ran\n"


def test_the_default_zone_is_that_of_cron(days):
    def label(when, *options, cron_tz="Europe/Berlin"):
        env = dict(days.at(when).sandbox.env, TZ="UTC", CRON_TZ=cron_tz)
        return days.sandbox.run("once", *options, "-c", "echo $HOLDFAST_PERIOD", env=env).out.decode().strip()

    nights = [label(f"03-{day} 03:00", NIGHTLY, "job") for day in (27, 28)]
    assert nights == ["2027-03-27T02:00:00Z", "2027-03-28T01:00:00Z"]
    assert label("03-29 00:30", "--every=day", "daily") == "2027-03-29"
    assert label("03-29 00:30", "--every=day", "--zone=UTC", "given") == "2027-03-28"
    assert label("03-29 00:30", "--every=day", "unset", cron_tz="") == "2027-03-28"
    assert label("03-29 00:30", "--every=day", "mistyped", cron_tz="Europe/Berln") == ""


def run_with_cron_tz(days, when, cron_tz, *options):
    env = dict(days.at(when).sandbox.env, TZ="UTC", CRON_TZ=cron_tz)
    return days.sandbox.run("once", *options, "job", "echo", "ran", env=env)


@pytest.mark.parametrize(
    "every, cron_tz, first, second",
    [
        ("2h", "America/Los_Angeles", "01-11 03:00", "01-11 11:00"),  # these two would be skipped
        ("day", "America/Los_Angeles", "01-12 06:00", "01-13 06:00"),
        ("month", "Asia/Tokyo", "01-31 19:00", "01-31 19:01"),  # this would be repeated
    ],
)
def test_a_length_does_not_move_to_the_zone_of_cron(days, every, cron_tz, first, second):
    assert run_with_cron_tz(days, first, "", f"--every={every}").out == b"ran\n"
    refused = run_with_cron_tz(days, second, cron_tz, f"--every={every}")
    assert (refused.code, refused.out) == (64, b"") and b"$CRON_TZ" in refused.err and b"--zone" in refused.err
    kept = run_with_cron_tz(days, second, cron_tz, f"--every={every}", "--zone=local")
    assert (kept.code, kept.out) == (0, b"" if every == "month" else b"ran\n")


@pytest.mark.parametrize("options", [[], ["-n"], ["--tries=2"]])
def test_a_length_stays_in_the_zone_of_cron(days, options):
    def run(when, *more):
        result = run_with_cron_tz(days, when, "Europe/Berlin", *options, *more)
        assert result.code == 0
        return result.out.count(b"ran")

    times = "03-27 00:00", "03-27 05:00", "03-28 05:00", "03-29 00:00", "03-29 23:00"
    assert [run(when, "--every=day") for when in times] == [1, 0, 1, 1, 0]
    assert run("03-29 23:30", "--every=day", "--force") == 1
    assert run("03-30 05:00", "--every=2h") == 1


def test_a_given_zone_becomes_the_jobs(days):
    assert run_in(days.at("03-01 03:00"), "Europe/Berlin", NIGHTLY).out
    assert run_in(days.at("03-02 04:00"), "Europe/Berlin", NIGHTLY, "--zone=UTC").out
    assert [run_in(days.at("03-03 04:00"), zone, NIGHTLY).code for zone in ("Europe/Berlin", "UTC")] == [64, 0]


@pytest.mark.parametrize(
    "every, first, second",
    [
        ("0 3 * * *", "Europe/Berlin", "Africa/Lagos"),
        ("0 2 * * *", "UTC", "Europe/London"),
        ("*/5 * * * *", "Asia/Kolkata", "UTC"),
        ("0 * * * *", "America/New_York", "Europe/Berlin"),
        ("day", "Europe/Berlin", "UTC"),
    ],
)
def test_zones_that_agree_in_effect_are_accepted(days, every, first, second):
    for day, zones in enumerate([(first, second), (second, first)], 1):
        runs = [run_in(days.at(f"03-0{day} 03:00"), zone, f"--every={every}") for zone in zones]
        assert [(run.code, run.out) for run in runs] == [(0, b"ran\n"), (0, b"")]


def test_zones_that_part_at_a_change_of_the_clock_run_once(days):
    assert run_in(days.at("03-27 04:00"), "UTC", NIGHTLY).out
    assert run_in(days.at("03-28 04:00"), "Europe/London", NIGHTLY).out
    assert run_in(days.at("03-28 05:00"), "UTC", NIGHTLY).code == 64


def test_a_zone_without_a_yearly_rule_agrees_with_itself(days):
    for when in "03-13 12:00", "03-15 12:00":
        assert run_in(days.at(when), "Africa/Casablanca", NIGHTLY).out


def test_the_first_callers_of_a_job_start_together(days):
    box = days.at("03-01 12:00").sandbox
    holder = box.hold("job", script=AWAIT_GO)
    calls = [box.start("once", NIGHTLY, "job", "true", env=dict(box.env, TZ=zone)) for zone in ("UTC", "Asia/Tokyo")]
    box.await_waiter("job", 2)
    box.touch("go")
    assert box.wait(holder) == 0 and sorted(box.wait(call) for call in calls) == [0, 64]


@pytest.mark.parametrize("edited", [cron("0 4 * * *"), cron("0 22 * * *"), cron("0 4,23 * * *"), daily("0")])
def test_a_time_that_has_moved_later_is_not_repeated(days, edited):
    assert days.at("03-01 03:00").label(*cron("0 3 * * *"))
    assert not days.at("03-01 22:10").label(*edited) and not days.at("03-01 22:20").label(*edited)
    assert days.at("03-02 22:10").label(*edited)


@pytest.mark.parametrize("edited, when", [("0 3,4 * * *", "03-01 04:10"), ("0 2 * * *", "03-02 02:10")])
def test_a_late_call_for_a_further_time_runs(days, edited, when):
    assert days.at("03-01 03:00").label(*cron("0 3 * * *")) and days.at(when).label(*cron(edited))


def test_a_second_expression_counts_once_the_store_has_seen_it(days):
    ran = [
        bool(days.at(f"03-0{day} {hour:02}:05").label(*cron(f"0 {hour} * * *")))
        for day in range(1, 5)
        for hour in (9, 17)
    ]
    assert ran == [True, False, *[True] * 6]


def make_up(days, label, *options):
    done = days.sandbox.run("once", *daily("0"), f"--period={label}", *options, "job", "echo", "ran")
    return done.code, done.out == b"ran\n"


def test_the_history_knows_a_period_whose_mark_has_expired(days):
    for day, command in (1, "true"), (2, "false"), (4, "true"):
        days.at(f"03-0{day} 03:00").once(*daily("0"), "job", command)
    labels = "2027-03-01", "2027-03-02", "2027-03-03"
    assert [make_up(days.at("03-10 12:00"), label) for label in labels] == [(0, False), (0, True), (0, True)]
    assert [make_up(days.at("03-20 12:00"), label, "--keep=30d") for label in labels] == [(0, False)] * 3
    assert make_up(days, labels[0], "--force") == (0, True)


def test_a_period_beyond_the_history_needs_force(days):
    for day in range(26):
        assert days.at(datetime(2027, 1, 2, 3, tzinfo=BERLIN) + timedelta(days=day)).label(*daily("0"))
    assert [make_up(days, label) for label in ("2027-01-04", "2027-01-03")] == [(0, False), (64, False)]
    assert make_up(days, "2027-01-03", "--force") == make_up(days, "2027-01-01", "--keep=30d") == (0, True)
    assert [make_up(days, "2020-01-01", f"--keep={keep}d") for keep in (365, 366)] == [(64, False), (0, True)]


@pytest.mark.parametrize("schedule", [cron("0 3 * * *"), daily("3h")])
def test_the_check_reports_a_failure(days, schedule):
    assert days.at("03-01 03:00").label(*schedule) and check(days) == 0
    assert days.at("03-02 03:00").once(*schedule, "job", "false") == 1 and check(days) == 82
    assert days.at("03-02 04:00").label(*schedule) and check(days) == 0


def test_the_check_reports_a_missed_time(days):
    assert days.at("03-05 03:00").label(*cron("0 3 * * 1-5"))
    assert [check(days.at(when)) for when in ("03-07 12:00", "03-08 03:30", "03-08 04:01")] == [0, 0, 82]
    assert days.label(*cron("0 3 * * 1-5"), "--period=2027-03-09T03:00") and check(days.at("03-09 12:00")) == 0


def test_the_next_success_does_not_hide_a_missed_period(days):
    for day in 1, 3:
        assert days.at(f"03-0{day} 03:00").label(*daily("3h"))
    checked = days.sandbox.run("jobs", "--check")
    assert checked.code == 82 and b"missed the period 2027-03-02" in checked.err
    assert days.label(*daily("3h"), "--period=2027-03-02") and check(days) == 0


def test_a_job_waits_for_its_store_until_its_period_ends(days):
    box = days.at("03-01 03:00").sandbox
    line = ("once", f"--store=redis://{CLOSED_ADDRESS}", *cron("0 3 * * *"))
    assert box.code(*line, "-n", "job", "true") == box.code(*line, "-w", "0.1", "job", "true") == 69
    waiting = box.start(*line, "job", "true")
    assert b"waiting for the store until" in waiting.stderr.readline()
    with pytest.raises(subprocess.TimeoutExpired):
        waiting.wait(1)
    days.at("03-02 03:00")
    assert box.wait(waiting) == 69


@pytest.mark.parametrize("options", [(), ("--force",), ("--queue=9",), ("--after=import",)])
def test_calls_behind_a_hung_run_end_with_their_period(sandbox, options):
    hung = sandbox.hold("job", "--every=1s", subcommand="once", script=AWAIT_GO)
    for _ in range(2):
        call = sandbox.run("once", "--every=1s", *options, "job", "echo", "ran")
        assert (call.code, call.out) == (75, b"") and b"period has ended; to wait longer, give it -w" in call.err
    until(lambda: sandbox.code("jobs", "--check") == 82, "the check fails")
    sandbox.touch("go")
    assert sandbox.wait(hung) == 0


@pytest.mark.parametrize("option", ["--wait=1m", "--period=2020-01-01T00:00:00Z"])
def test_a_wait_or_a_period_of_its_own_outlasts_the_period(sandbox, option):
    sandbox.hold("job", script=AWAIT_GO)
    call = sandbox.start("once", "--every=* * * * * *", "--keep=366d", option, "job", "true")
    sandbox.await_waiter("job")
    with pytest.raises(subprocess.TimeoutExpired):
        call.wait(1.5)
    sandbox.touch("go")
    assert sandbox.wait(call) == 0
