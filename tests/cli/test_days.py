# SPDX-License-Identifier: MIT
"""Jobs over several days, on SQLite with a clock that the test sets. In 2027, Berlin's clock changes on March 28."""

import json
import time
from datetime import datetime, timedelta
from zoneinfo import ZoneInfo

import pytest

BERLIN = ZoneInfo("Europe/Berlin")


def daily(offset, zone="Europe/Berlin"):
    return "--every=day", f"--zone={zone}", f"--offset={offset}"


class Days:
    def __init__(self, sandbox):
        self.sandbox = sandbox

    def at(self, when):
        """Takes a time in Berlin, such as "03-26 03:00", or a datetime."""
        if isinstance(when, str):
            when = datetime.fromisoformat(f"2027-{when}").replace(tzinfo=BERLIN)
        self.sandbox.env = self.sandbox.with_clock(round(when.timestamp() - time.time()) + 1)
        return self

    def once(self, *args):
        return self.sandbox.code("once", "-n", *args)

    def jobs(self, *args):
        return json.loads(self.sandbox.run("jobs", "--json", *args).out)

    def expect(self, line):
        with open(self.sandbox.path("schedule"), "w") as file:
            file.write(f"CRON_TZ=Europe/Berlin\n{line}\n")

    def due(self):
        [job] = self.jobs("--schedule=schedule")["jobs"]
        return job["state"], job["period"]

    def missed(self, *args):
        return [(gap["first_period"], gap["last_period"]) for gap in self.jobs(*args).get("missed", [])]

    def load(self, schedule, outcome="true"):
        return self.once(*schedule, "--tries=1", "import", outcome)

    def report(self, schedule, *options):
        return self.once(*schedule, *options, "--after=import", "sales", "true")


@pytest.fixture
def days(sandbox):
    return Days(sandbox)


@pytest.mark.parametrize("zone, offset", [("Europe/Berlin", "3h"), ("Europe/Berlin", "0"), ("UTC", "1h")])
def test_weekdays_across_a_change_of_the_clock(days, zone, offset):
    days.expect("0 3 * * 1-5 2h report")
    for day in 25, 26:
        assert days.at(f"03-{day} 03:00").once(*daily(offset, zone), "report", "true") == 0
    assert days.at("03-28 12:00").due() == ("done", "2027-03-26")
    assert days.at("03-29 03:00").once(*daily(offset, zone), "report", "true") == 0
    assert days.at("03-29 04:58").due() == ("done", "2027-03-26")  # only the history still knows Friday
    assert days.at("03-29 05:00").due() == ("done", "2027-03-29")
    assert days.at("03-30 05:00").due() == ("missed", "2027-03-30")
    assert days.at("03-31 03:00").once(*daily(offset, zone), "report", "true") == 0
    assert days.due() == ("missed", "2027-03-30")  # the next run does not clear it
    assert days.missed("--schedule=schedule", "report") == [("2027-03-30", "2027-03-30")]
    assert days.missed("report") == [("2027-03-30", "2027-03-30"), ("2027-03-27", "2027-03-28")]
    assert days.once(*daily(offset, zone), "--period=2027-03-30", "report", "true") == 0
    assert (days.due(), days.missed("--schedule=schedule", "report")) == (("done", "2027-03-30"), [])


def test_a_time_that_the_clock_skips(days):
    days.expect("30 2 * * * 1h report")
    assert days.at("03-27 02:30").once(*daily("02:30"), "report", "true") == 0
    assert days.at("03-28 03:58").due() == ("done", "2027-03-27")
    assert days.at("03-28 04:00").due() == ("missed", "2027-03-28")
    assert days.once(*daily("02:30"), "report", "true") == 0
    assert days.at("03-30 03:30").due() == ("missed", "2027-03-30")


def test_hours_in_a_zone_of_half_hours(days):
    days.expect("30 * * * * 10m report")
    assert days.at("03-01 10:30").once("--every=hour", "--zone=Asia/Kolkata", "report", "true") == 0
    assert days.at("03-01 13:40").due() == ("missed", "2027-03-01T12:30Z")


def test_a_new_job_is_not_late_for_the_time_before(days):
    days.expect("0 3 * * * 2h report since 2027-03-10T14:00")
    assert days.at("03-10 15:00").due() == days.at("03-11 04:58").due() == ("not due", None)
    assert days.at("03-11 05:00").due() == ("unknown", None)


def test_a_limit_that_reaches_beyond_the_history(days):
    """The run of 10:30 is left out. It is the oldest gap of the history at 10:53, and has left it at 10:54."""
    days.expect("* * * * * 1h poll since 2027-03-01T09:45")
    start, late = datetime(2027, 3, 1, 9, 45, tzinfo=BERLIN), {}
    for when in (start + timedelta(minutes=minutes) for minutes in range(72)):
        if f"{when:%H:%M}" != "10:30":
            assert days.at(when).once("--every=minute", "--keep=1", "poll", "true") == 0
        if when >= start + timedelta(hours=1) and days.due()[0] != "done":
            late[f"{when:%H:%M}"] = days.due()
    assert late == {"10:53": ("missed", "2027-03-01T09:30Z")}
    assert days.at("03-01 12:00").due()[0] == "missed"


def test_a_job_that_is_always_called_for_yesterday(days):
    def state():
        [job] = days.jobs()["jobs"]
        return job["state"], job["last_success_period"], job["overdue"]

    days.expect("0 3 * * * 2h export")
    assert days.at("03-10 03:00").once(*daily("0"), "--period=2020-01-01", "--force", "backfill", "true") == 0
    for day in 9, 10:
        assert days.at(f"03-{day:02} 03:00").once(*daily("0"), f"--period=2027-03-{day - 1:02}", "export", "true") == 0
    assert (days.at("03-10 05:00").due(), state()) == (("done", "2027-03-09"), ("done", "2027-03-09", False))
    assert days.at("03-11 03:00").once(*daily("0"), "--period=2027-03-10", "export", "false") == 1
    assert days.once(*daily("0"), "--period=2027-03-01", "export", "true") == 0
    assert days.at("03-11 05:00").due() == ("failed", "2027-03-10")
    assert days.at("03-13 05:00").due() == ("missed", "2027-03-12") and state() == ("missed", "2027-03-09", True)
    assert days.missed("export") == [("2027-03-11", "2027-03-11")]
    assert days.once(*daily("0"), "--period=2027-03-11", "export", "true") == 0
    assert days.due() == ("missed", "2027-03-12") and state()[1] == "2027-03-11"
    assert days.at("03-14 01:00").once(*daily("0"), "--period=2027-03-12", "export", "true") == 0
    assert (days.due(), days.at("03-14 05:00").due()) == (("done", "2027-03-12"), ("missed", "2027-03-13"))


@pytest.mark.parametrize("line, every, labels", [
    ("0 3 1 * *", "month", {"03-01 03:00": "2027-02"}),
    ("0 3 1 * *", "month", {"02-05 09:00": "2027-01", "03-05 09:00": "2027-02"}),
    ("0 3 * * *", "day", {"03-05 09:00": "2027-02-24"}),
    ("0 3 * * *", "day", {"03-05 03:00": "2027-03-03", "03-05 03:10": "2027-03-04"}),
])
def test_a_period_that_is_made_up_does_not_count_for_the_current_one(days, line, every, labels):
    days.expect(f"{line} 1h bill")
    for when, label in labels.items():
        assert days.at(when).once(f"--every={every}", "--zone=Europe/Berlin", f"--period={label}", "bill", "true") == 0
    assert days.at("03-05 10:00").due() == ("missed", "2027-03" if every == "month" else "2027-03-05")


def test_a_forced_run_that_fails_undoes_a_past_period(days):
    days.expect("0 3 * * 1-5 2h report")
    assert days.at("03-05 03:00").once(*daily("3h"), "report", "true") == 0
    assert days.at("03-06 09:00").once(*daily("3h"), "--force", "--period=2027-03-04", "report", "false") == 1
    assert days.due() == ("done", "2027-03-05")
    assert days.once(*daily("3h"), "--force", "--period=2027-03-05", "report", "false") == 1
    assert days.due() == ("failed", "2027-03-05")


@pytest.mark.parametrize("line, schedule, when, period", [
    ("0 * * * *", ["--every=hour"], "03-04 12:30", "2027-03-04T11:00Z"),
    ("0 1 * * *", daily("1h"), "03-05 12:00", "2027-03-05"),
])
def test_a_new_schedule_counts_from_its_announcement(days, line, schedule, when, period):
    days.expect(f"{line} 10m sync")
    for day in 3, 4:
        assert days.at(f"03-0{day} 03:00").once(*daily("3h"), "sync", "true") == 0
    assert days.at("03-04 04:20").sandbox.code("jobs", "--expect", *schedule, "sync") == 0
    assert days.at("03-04 05:05").due()[0] == "done"
    assert days.at(when).due() == ("missed", period)


def test_the_success_of_a_day_does_not_cover_the_hours_after_a_change(days):
    days.expect("0 * * * * 10m sync")
    assert days.at("03-04 03:00").once(*daily("3h"), "sync", "true") == 0
    assert days.at("03-04 04:00").once("--every=hour", "sync", "false") == 1
    assert days.at("03-04 12:30").due() == ("missed", "2027-03-04T11:00Z")


def test_a_job_that_is_forgotten_between_its_seasons(days):
    days.expect("0 3 * 1-3 * 1h ski")
    assert days.at("03-31 03:00").once(*daily("3h"), "ski", "true") == 0
    [job] = days.at("07-15 12:00").jobs("--schedule=schedule")["jobs"]
    assert job["state"] == "unknown" and "has paused" in job["reason"]
    days.expect("0 3 * 1-3 * 1h ski since 2028-01-01")
    assert days.due() == ("not due", None)


def test_a_forgotten_job_does_not_run_again_and_is_no_input(days):
    assert days.at("03-03 01:00").load(daily("1h")) == days.sandbox.code("jobs", "--forget", "import") == 0
    assert (days.load(daily("1h"), "false"), days.at("03-03 03:00").report(daily("3h"))) == (0, 75)
    assert b"--after no longer finds it" in days.sandbox.run("jobs", "--help").out


def test_an_older_period_that_ends_last(days):
    late = days.at("03-10 23:00").sandbox.start("once", *daily("0"), "--verbose", "--after=gate", "sync", "true")
    assert b"missing" in late.stderr.readline()
    assert days.at("03-11 01:00").once(*daily("0"), "sync", "true") == days.once("--keep=1d", "gate", "true") == 0
    assert days.sandbox.wait(late) == 0
    days.expect("0 1 * * * 2h sync")
    assert days.at("03-12 00:30").sandbox.code("jobs", "--check") == 0 and days.due() == ("done", "2027-03-11")
    assert days.at("03-13 00:30").sandbox.code("jobs", "--check") == 82


@pytest.mark.parametrize("day", [10, 27, 28])
def test_a_retry_does_not_use_the_next_import(days, day):
    assert days.at(f"03-{day} 01:00").load(daily("1h"), "false") == 1
    assert days.at(f"03-{day + 1} 01:00").load(daily("1h")) == 0
    assert days.report(daily("4h")) == days.report(daily("4h"), "--force") == 80
    assert days.once(*daily("1h"), f"--period=2027-03-{day}", "--force", "import", "true") == 0
    assert days.report(daily("4h")) == 0
    assert days.at(f"03-{day + 1} 04:00").report(daily("4h")) == 0  # the late run has not used this day's import


def test_a_report_does_not_use_an_import_twice(days):
    """The import of 02:00 UTC comes before the report in winter, and after it in summer."""
    in_utc, report = daily("2h", "UTC"), daily("03:30")
    assert days.at("03-27 03:00").load(in_utc) == days.at("03-27 03:30").report(report) == 0
    for day in 28, 29:
        assert days.at(f"03-{day} 03:30").report(report) == 75
        assert days.at(f"03-{day} 04:00").load(in_utc) == days.report(report) == 0
    assert days.at("03-30 03:30").report(report, "--force") == 0


def test_summer_time_leaves_one_report_without_an_import(days):
    """The import has the next day's label. It comes before the report in winter, and after it in summer."""
    in_tokyo, report = daily("7h", "Asia/Tokyo"), daily("23:30")
    assert days.at("03-27 23:00").load(in_tokyo) == days.at("03-27 23:30").report(report) == 0
    refused = days.at("03-28 23:30").sandbox.run("once", "-n", *report, "--after=import", "sales", "true")
    assert refused.code == 75 and b'already used "import"' in refused.err
    assert days.at("03-29 00:00").load(in_tokyo) == days.at("03-29 23:30").report(report) == 0


@pytest.mark.parametrize("load, load_at, report, report_at", [
    (daily("1h"), 1, daily("0"), 3),  # the report's period begins before the import
    (daily("23h"), -1, daily("1h"), 1),  # the import of the evening before
    (daily("6h", "Asia/Tokyo"), -2, daily("23h"), -1),  # the import's label is a day ahead
])
def test_the_import_before_each_report_counts(days, load, load_at, report, report_at):
    for day in 10, 11, 12:
        midnight = datetime(2027, 3, day, tzinfo=BERLIN)
        assert days.at(midnight + timedelta(hours=load_at)).load(load, "false" if day == 12 else "true") == (day == 12)
        assert days.at(midnight + timedelta(hours=report_at)).report(report) == (80 if day == 12 else 0)
