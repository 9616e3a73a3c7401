# SPDX-License-Identifier: MIT
"""Jobs whose --every is a cron expression, with the clock of test_days.py. March 1, 2027 is a Monday."""

import pytest

from test_days import Days, daily

TWICE = "0 9,17 * * 1-5"


def cron(text, zone="Europe/Berlin"):
    return f"--every={text}", f"--zone={zone}"


class CronDays(Days):
    def label(self, *options):
        """Returns the label for which the job has run, or "" if it was skipped."""
        done = self.sandbox.run("once", "-n", *options, "job", "printenv", "HOLDFAST_PERIOD")
        assert (done.code, done.err) == (0, b"")
        return done.out.decode().strip()

    def row(self, *options):
        [job] = self.jobs(*options)["jobs"]
        return job

    def is_late(self):
        return self.row("--schedule=schedule")["late"]


@pytest.fixture
def days(sandbox):
    return CronDays(sandbox)


def test_one_success_for_each_time_in_any_spelling(days):
    assert days.at("03-05 08:59:55").label(*cron(TWICE)) == "2027-03-05T08:00:00Z"
    for other in cron("0 0 9/8 ? * MON-FRI"), cron("0 8 * * ?", "UTC"), cron("0,30 0 9 * * *"):
        assert days.at("03-05 08:59:57").label(*other) == ""
    assert days.at("03-05 17:00").label(*cron(TWICE)) == "2027-03-05T16:00:00Z"
    assert days.at("03-08 08:00").label(*cron(TWICE)) == ""
    assert [days.row()[key] for key in ("every", "state", "overdue")] == [TWICE, "done", False]
    assert days.at("03-08 17:00").row()["overdue"]
    assert days.at("03-09 08:59").label(*cron(TWICE), "--offset=-1m") == "2027-03-09T08:00:00Z"


def test_an_edit_repeats_nothing_and_misses_nothing(days):
    assert days.at("03-01 09:00").label(*cron("*/15 * * * *"))
    assert not days.at("03-01 22:00").label(*cron("0 9 * * *"))
    assert days.at("03-02 09:00").label(*cron("0 9 * * *"))
    assert days.at("03-03 10:00").label(*cron("0 10,20 * * *"))
    assert days.missed("job") == []


@pytest.mark.parametrize("before", [daily("3h"), daily("0"), cron("0 3 * * *")])
@pytest.mark.parametrize("hour", [2, 3, 4])
def test_a_move_raises_no_alarm(days, before, hour):
    days.expect(f"0 {hour} * * * 2h job")
    assert days.at("03-01 03:00").label(*before)
    assert days.at(f"03-02 0{hour}:00").label(*cron(f"0 {hour} * * *"))
    assert not days.is_late() and not days.at("03-02 12:00").is_late() and days.at("03-03 12:00").is_late()


@pytest.mark.parametrize("zone", ["Europe/Berlin", "Africa/Casablanca"])  # no yearly rule describes the second
def test_a_missed_time_after_a_change_of_the_clock(days, zone):
    before, after = ("03-27", "03-28") if zone == "Europe/Berlin" else ("03-13", "03-14")
    days.expect(f"CRON_TZ={zone}\n0 9 * * * 1h job")
    assert days.at(f"{before} 12:00").label(*cron("0 9 * * *", zone))
    state, label = days.at(f"{after} 12:00").due()
    assert (state, label) == ("missed", days.label(*cron("0 9 * * *", zone))) and not days.is_late()


def test_a_missed_time_is_listed_and_made_up(days):
    for when in "03-26 09:00", "03-29 17:00":
        assert days.at(when).label(*cron(TWICE))
    assert days.missed("job") == [("2027-03-26T16:00:00Z", "2027-03-29T07:00:00Z")]
    assert days.label(*cron(TWICE), "--period=2027-03-26T17:00") == "2027-03-26T16:00:00Z"
    assert days.label(*cron(TWICE), "--period=2027-03-29T07:00:00Z")
    assert not days.label(*cron(TWICE), "--period=2027-03-29 09:00:00+02:00") and days.missed("job") == []
    for label in "2027-03-29", "2027-03-28T09:00", "2027-02-29T09:00", "2027-03-29T09:00Z":
        assert days.once(*cron(TWICE), f"--period={label}", "job", "true") == 64
    assert days.once(*cron("30 * * * *"), "--period=2027-10-31T02:30", "job", "true") == 64  # it comes twice


def test_the_store_remembers_a_long_pause(days):
    days.expect("0 3 * 1 * 1h job")
    assert days.at("01-31 03:00").label(*cron("0 3 * 1 *"))
    assert not days.at("12-30 03:00").is_late() and not days.label(*cron("0 3 * 1 *"))


@pytest.mark.parametrize("load", [cron("0 2 * * *"), cron("0 3 * * *"), daily("2h")])
def test_a_report_needs_the_import_of_its_own_time(days, load):
    report = cron("0 3 * * *")
    assert days.at("03-01 03:00").load(load) == 0 and days.report(report) == 0
    assert days.at("03-02 02:59:56").report(report) == 75
    assert days.at("03-03 03:00").load(load) == 0 and days.report(report) == 0
    assert days.report(report, "--period=2027-03-02T03:00") == 75
    label = "2027-03-02" if load == daily("2h") else f"2027-03-02T0{load[0].split()[1]}:00"
    assert days.load([*load, f"--period={label}"]) == 0 and days.report(report, "--period=2027-03-02T03:00") == 0


def test_a_report_takes_a_later_import_of_its_period(days):
    assert days.at("03-01 03:00").load(cron("@hourly"), "false") == 1 and days.report(cron("0 3 * * *")) == 80
    assert days.at("03-01 04:00").load(cron("@hourly")) == 0 and days.report(cron("0 3 * * *")) == 0


def test_a_report_is_made_up_after_a_new_import(days):
    assert days.at("03-03 12:00").load([*cron("0 2 * * *"), "--period=2027-03-02T02:00"]) == 0
    assert days.report(cron("0 3 * * *"), "--period=2027-03-02T03:00") == 0


@pytest.mark.parametrize("line, every, offset, unpaired", [
    ("*/45 * * * *", "45m", "0", True),
    ("0 0 */3 * *", "3d", "0", True),
    (TWICE, "12h", "9h", True),
    ("0 9 * * *", TWICE, "0", True),
    ("0 9 * * *", "0 8 * * *", "0", True),
    ("0 9,17 * * *", "0 9 * * *", "0", True),
    ("0 9,10 * * *", "0 9 * * *", "0", False),
    (TWICE, TWICE, "-1m", False),
    (TWICE, "12h", "0", False),
    ("0 * * * *", "day", "3h", False),
    ("0 * * * 1-5", "day", "1h", False),
    ("0 * * * *", "30 2 * * *", "0", False),
    ("0 3,4 * * 1", "day", "3h", False),
    ("0 30 2 * * *", "day", "0", False),
    ("*/15 8-18 * * *", "15m", "0", False),
])
def test_the_check_says_what_does_not_pair_up(days, line, every, offset, unpaired):
    days.expect(f"{line} 1m job")
    assert days.at("10-04 09:00").label(*cron(every), f"--offset={offset}")
    row = days.at("10-04 09:02").row("--schedule=schedule")
    assert (bool(row["unpaired"]), bool(row["reason"]), row["late"]) == (unpaired, unpaired, False)
    assert (b"UNPAIRED" in days.sandbox.run("jobs", "--schedule=schedule").out) == unpaired


@pytest.mark.parametrize("lines, every, guessed", [
    (["0 9,17 * * *"], cron("0 9 * * *"), False),
    (["0 9 * * *", "0 17 * * *"], cron("0 9 * * *"), False),
    (["0 9 * * *", "0 17 * * *"], cron("0 9,18 * * *"), True),
    (["0 9 * * *", "0 17 * * *"], cron("0 9,17 * * *", "America/Los_Angeles"), True),
    (["0 9 * * *", "0 17 * * *"], (*cron("12h"), "--offset=9h"), True),
    (["0 1,9,17 * * *"], cron("0 1,9 * * *"), True),
    (["0 9-17 * * *"], cron("0 9-17 * * *", "America/Los_Angeles"), True),
    (["0 * * * *"], cron("0 9 * * *"), False),
    (["0 9,17 * * *"], daily("0"), False),
])
def test_a_time_without_its_own_success_is_late(days, lines, every, guessed):
    assert days.at("03-01 09:00").label(*every) and not days.at("03-01 17:00").label(*every)
    for strict, late in ("no", guessed), ("yes", True):
        days.at("03-01 17:20").expect(f"STRICT={strict}\n" + "".join(f"{line} 10m job\n" for line in lines))
        assert days.sandbox.code("jobs", "--check", "--schedule=schedule") == (82 if late else 0)
        samples = days.sandbox.run("metrics", "--schedule=schedule").out.decode().splitlines()
        assert [line[-1] for line in samples if line.startswith("holdfast_job_late")] == [str(int(late))]


@pytest.mark.parametrize("lines, every", [
    (["0 3 * * *", "30 12 * * *"], cron("0 3 * * *")),
    (["0 3 * * *", "0 9 * * 1-5"], daily("0")),
    (["0 3 * * *", "0 4 * * 1"], cron("0 3 * * *")),
    (["5 3 * * *", "0 9,12 * * 1-5"], cron("0 3 * * *")),
    (["0 3 * * 1-5", "30 12 * * 1-5"], cron("0 3 * * *")),
    (["0 3 * * 1-5", "30 12 * * *"], cron("0 3 * * 1-5")),
    (["0 3 * * 0,6", "0 3,9 * * 1-5"], daily("0")),
    (["0 3,15 * * *", "0 9 * * *"], cron("0 3,15 * * *")),
    (["0 3,4,15 * * *"], cron("0 3,15 * * *")),
])
def test_a_listed_retry_is_late_only_without_a_success(days, lines, every):
    days.expect("".join(f"{line} 1h job since 2027-03-01T00:00\n" for line in lines))
    for day, command, code in (1, "true", 0), (2, "true", 0), (3, "false", 82):
        days.at(f"03-0{day} 03:05").once(*every, "job", command)
        assert days.at(f"03-0{day} 14:00").sandbox.code("jobs", "--check", "--schedule=schedule") == code


def run_at_hours(days, hours_by_day):
    """Each run has the expression of its own hour."""
    for day, hours in enumerate(hours_by_day, 1):
        for hour in hours:
            assert days.at(f"03-{day:02} {hour:02}:00").label(*cron(f"0 {hour} * * *"))


@pytest.mark.parametrize("hours_by_day, code", [([[9, 17], [9, 17]], 0), ([[9, 17], [9]], 82), ([[17], [9]], 0)])
def test_a_line_with_its_own_expression_is_no_retry(days, hours_by_day, code):
    days.expect("0 9 * * * 1h job\n0 17 * * * 1h job")
    run_at_hours(days, hours_by_day)
    assert days.at("03-02 19:00").sandbox.code("jobs", "--check", "--schedule=schedule") == code


@pytest.mark.parametrize("hours_by_day, runs", [
    ([[9, 17], [17]], True),
    ([[9, 17], [9, 17], [], [17], [17]], True),
    ([[17], [17], [17]], False),  # an edit
    ([[9], [17]], False),  # an edit that is undone
    ([[9, 17], [17], [17]], False),
    ([[17], [9], [17]], False),  # and made again
])
def test_a_late_call_runs_if_two_expressions_take_turns(days, hours_by_day, runs):
    run_at_hours(days, hours_by_day)
    assert bool(days.at(f"03-0{len(hours_by_day)} 18:00").label(*cron("0 9 * * *"))) == runs
    assert not days.label(*cron("0 9 * * *"))


@pytest.mark.parametrize("has_run", [True, False])
def test_a_rare_expression_beside_a_frequent_one(days, has_run):
    assert not has_run or days.at("03-01 09:00").label(*cron("0 9 1 * *"))
    run_at_hours(days, [[17]] * 8)
    assert days.at("04-01 17:00").label(*cron("0 17 * * *"))
    assert bool(days.at("04-01 18:00").label(*cron("0 9 1 * *"))) == has_run


def test_a_time_that_the_clock_repeats_needs_one_success(days):
    days.expect("STRICT=yes\n0 30 2 * * * 10m job")
    assert days.at("10-31 02:30").label(*cron("30 2 * * *")) and not days.at("10-31 12:00").is_late()


@pytest.mark.parametrize("line", ["0 3 * * *", "0 * * * *"])
def test_hosts_that_disagree_about_the_zone(days, line):
    days.expect(f"{line} 2h job")
    for day in 1, 2:
        assert days.at(f"03-0{day} 03:00").label(*cron("0 3 * * *"))
        assert days.at(f"03-0{day} 04:00").label(*cron("0 3 * * *", "UTC"))
    assert days.at("03-02 06:00").is_late() and "HOSTS DISAGREE" in days.row("--schedule=schedule")["reason"]
    for day in 3, 4:
        assert days.at(f"03-0{day} 03:00").label(*cron("0 3 * * *"))
    assert not days.at("03-04 06:00").is_late()


@pytest.mark.parametrize("before", ["0 3 1 * *", "month", "*/5 * * * *"])  # the last one's mark expires
def test_a_time_before_the_last_success_is_done(days, before):
    days.expect("STRICT=yes\n0 2 1 * * 2h job")
    assert days.at("03-01 03:00").label(*cron(before))
    assert not days.at("03-15 12:00").label(*cron("0 2 1 * *"))
    assert before == "*/5 * * * *" or not days.is_late()
    assert days.at("04-03 12:00").is_late() and days.label(*cron("0 2 1 * *")) == "2027-04-01T00:00:00Z"


@pytest.mark.parametrize("after, called, runs", [
    ("0 4 1 * *", "03-15 12:00", False),
    ("0 4 1 * *", "03-01 09:00", False),
    ("0 3,4 1 * *", "03-15 12:00", True),
    ("0 3 10 * *", "03-15 12:00", False),
    ("0 3 25 * *", "03-25 12:00", True),
])
def test_a_time_after_the_last_success(days, after, called, runs):
    assert days.at("03-01 03:00").label(*cron("0 3 1 * *"))
    assert bool(days.at(called).label(*cron(after))) == runs


@pytest.mark.parametrize("before, after, called", [
    ("0 3 1,15 * *", "0 3 1 * *", "03-20 03:00"),
    ("0 3 * * 1,2", "0 3 * * 1", "03-05 03:00"),
])
def test_a_period_that_an_edit_makes_longer_stays_done(days, before, after, called):
    days.expect(f"STRICT=yes\n{after} 2h job")
    assert days.at("03-01 03:00").label(*cron(before))
    assert not days.at(called).label(*cron(after)) and not days.is_late()
    assert days.label(*cron(after), "--force") == "2027-03-01T02:00:00Z"


@pytest.mark.parametrize("keep, removal, called", [
    ([], ["forget", "job"], "03-10 03:00"),
    (["--keep=30d"], ["forget", "job"], "03-20 03:00"),
    ([], ["once", *cron("0 3 1,15 * *"), "--force", "job", "false"], "03-20 03:00"),
])
def test_an_edit_restores_no_mark_that_was_removed(days, keep, removal, called):
    assert days.at("03-01 03:00").label(*cron("0 3 1,15 * *"), *keep)
    days.at("03-09 03:00").sandbox.run(*removal)
    assert days.at(called).label(*cron("0 3 1 * *"), *keep)


@pytest.mark.parametrize("before, options, after, runs", [
    ("0 3 * * *", [], "0 2 * * *", True),
    ("0 3 * * *", ["--period=2027-03-02T03:00"], "0 2 * * *", True),
    ("0 3 5 * *", ["--period=2027-02-05T03:00"], "0 3 1 * *", True),
    ("0 1 * * *", [], "0 2 * * *", False),
])
def test_a_late_success_does_not_cover_the_next_time(days, before, options, after, runs):
    days.expect(f"STRICT=yes\n{after} 2h job")
    assert days.at("03-03 02:10").label(*cron(before), *options)
    assert bool(days.at("03-03 02:20").label(*cron(after))) == runs
    assert not days.at("03-03 05:00").is_late()


@pytest.mark.parametrize("called, options, skipped", [
    ("03-02 00:05", [], True),
    ("03-02 23:30", [], False),
    ("03-01 23:40", ["--period=2027-03-02"], False),
])
def test_a_success_long_before_a_strict_time_is_not_its_own(days, called, options, skipped):
    assert days.at("03-01 23:30").label(*daily("0")) and days.at(called).label(*daily("0"), *options)
    for strict, late in ("no", False), ("yes", skipped):
        days.expect(f"STRICT={strict}\n30 23 * * * 2h job")
        assert days.at("03-03 01:31").is_late() == late


@pytest.mark.parametrize("first, second", [("day", "0 3 * * *"), ("day", "12h")])
@pytest.mark.parametrize("day, twice", [("03-01", True), ("03-02", False)])
def test_hosts_that_disagree_about_a_length(days, first, second, day, twice):
    assert days.at("03-01 03:00").label(*cron(first)) and days.at(f"{day} 03:00:20").label(*cron(second))
    for strict, late in ("no", False), ("yes", twice):
        days.expect(f"STRICT={strict}\n0 3 * * * 2h job")
        assert days.at(f"{day} 06:00").is_late() == late


def test_a_success_ahead_of_its_time_skips_nothing(days):
    assert days.at("03-05 03:00").label(*cron("0 3 * * *"))  # by a wrong clock
    assert days.at("03-01 05:00").label(*cron("0 2 * * *"))
    assert days.label(*cron("0 2 * * *"), "--period=2027-03-09T02:00")
    assert days.at("03-02 05:00").label(*cron("0 1 * * *"))


def test_an_announced_schedule_pairs_up(days):
    days.expect("0 5 * * * 2h job")
    assert days.at("03-13 03:00").label(*cron("0 3 * * *"))
    assert days.at("03-13 12:00").row("--schedule=schedule")["unpaired"]
    assert days.sandbox.code("jobs", "--expect", *cron("0 5 * * *"), "job") == 0
    assert not days.row("--schedule=schedule")["unpaired"]


def test_a_wait_names_the_missing_time(days):
    assert days.at("03-01 03:00").label(*cron("0 3 * * *"))
    assert b"not done for 2027-03-05T02:00:00Z" in days.at("03-05 12:00").sandbox.run("wait", "-n", "job").err


@pytest.mark.parametrize("every", ["5m", "*/5 * * * *"])
def test_a_line_tolerates_misses_in_a_row(days, every):
    days.expect("0 0/5 * * * ? 1m job tolerate 2")
    assert days.at("03-01 09:00").is_late() and days.label(*cron(every))
    assert [days.at(f"03-01 09:{minute:02}").is_late() for minute in (2, 7, 12, 17, 57)] == [False] * 3 + [True] * 2
    assert days.label(*cron(every)) and not days.at("03-01 10:02").is_late() and days.due()[0] == "missed"


def test_a_first_retry_is_not_overdue(days):
    for when, overdue in ("03-01 03:00", False), ("03-01 04:00", False), ("03-02 03:00", True):
        assert days.at(when).once(*daily("3h"), "job", "false") == 1 and days.row()["overdue"] == overdue


@pytest.mark.parametrize("every, offset, cause", [
    ("0 3 30 2 *", "0", "never fires"),
    ("0 30 2 ? 3 SUNL", "0", "summer time"),
    ("*-*-* 03:00:00", "0", "systemd"),
    ("Mon..Fri 03:00", "0", "systemd"),
    ("*:0/15", "0", "systemd"),
    ("0 3 1 1", "0", "lacks the day of the week"),
    ("0 3 * * *", "3h", "remove the offset"),
    ("* * * * *", "-1m", "half of the shortest period"),
])
def test_a_faulty_expression_runs_nothing(sandbox, every, offset, cause):
    done = sandbox.run("once", *cron(every), f"--offset={offset}", "job", "echo")
    assert (done.code, done.out) == (64, b"") and cause.encode() in done.err
