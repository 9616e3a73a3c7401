# SPDX-License-Identifier: MIT
"""Runs the recipes of docs/guide/jobs.md in Berlin, with the clock of test_days.py, and tries their promises."""

import os
import re
from datetime import datetime
from pathlib import Path

import pytest

from conftest import HOLDFAST
from test_days import BERLIN, Days

ROOT = Path(__file__).resolve().parents[2]
PAGE = "".join((ROOT / page).read_text() for page in ("docs/guide/jobs.md", "examples/shell/jobs.md"))
REPORT = '#!/bin/sh\n[ -z "$BROKEN" ] && echo "${HOLDFAST_PERIOD:-$HOLDFAST_NAME}" >>log\n'


def recipe(heading, index=0):
    section = PAGE.split(f"# {heading}\n")[1].split("\n##")[0]
    return [code for kind, code in re.findall(r"^```(\w*)\n(.*?)^```", section, re.M | re.S) if kind != "output"][index]


class Shell(Days):
    def at(self, when):
        """2021 has the calendar of 2027. With a clock ahead of the files', callers would sweep each other's FIFOs."""
        return super().at(datetime.fromisoformat(f"2021-{when}").replace(tzinfo=BERLIN))

    def run(self, script):
        """Returns the exit code and the output."""
        process = self.sandbox.start_other("sh", "-c", script)
        return self.sandbox.wait(process), process.out.decode()

    def on_three_hosts(self, script):
        hosts = [self.sandbox.start_other("sh", "-c", script) for _ in range(3)]
        assert [(self.sandbox.wait(host), host.err) for host in hosts] == [(0, b"")] * 3

    def successes(self):
        return self.sandbox.lines("log")

    def is_late(self, job):
        return {0: False, 82: True}[self.sandbox.code("jobs", "--check", "--schedule=jobs.schedule", job)]


@pytest.fixture
def shell(sandbox):
    report = Path(sandbox.path("report")).resolve()
    report.write_text(REPORT)
    report.chmod(0o755)
    sandbox.env.update(TZ="Europe/Berlin", PATH=f"{report.parent}:{os.path.dirname(HOLDFAST)}:{sandbox.env['PATH']}")
    return Shell(sandbox).at("03-01 12:00")


def test_work_succeeds_once_in_seven_days(shell):
    line = recipe("Work that is done once")
    assert shell.run(f"BROKEN=1 {line}")[0] == 1
    for when, count in ("03-01 12:00", 1), ("03-08 11:00", 1), ("03-08 13:00", 2):
        shell.at(when).on_three_hosts(line)
        assert len(shell.successes()) == count


def test_only_force_starts_a_job_without_tries(shell):
    fail, retry, force = recipe("Results and tries").splitlines()
    outputs = [shell.run(line)[1] for line in (fail, retry, force, retry)]
    assert outputs == ["exit code 1\n", "exit code 80\n", "repaired\n", ""] and not shell.successes()


def test_each_scheduled_time_succeeds_once(shell):
    for when in "03-05 09:00", "03-05 12:00", "03-06 12:00", "03-08 08:00", "03-08 09:00":
        shell.at(when).on_three_hosts(recipe("Periodic jobs"))
    assert shell.successes() == ["2021-03-05T08:00:00Z", "2021-03-05T16:00:00Z", "2021-03-08T08:00:00Z"]


@pytest.mark.parametrize("now, yesterday", [("03-02 12:00", "03-01T02"), ("03-29 00:30", "03-28T01")])
def test_yesterday_is_made_up_once(shell, now, yesterday):
    shell.at(now).on_three_hosts(recipe("Making up a period"))
    assert shell.successes() == [f"2021-{yesterday}:00:00Z"]


def test_a_failure_is_late_until_it_is_made_up(shell):
    job = "holdfast once --every '0 3 * * 1-5' {} nightly/report report"
    shell.run(recipe("An alarm for a job that did not run"))
    shell.at("03-04 03:00").run(job.format(""))
    shell.at("03-05 03:00").run("BROKEN=1 " + job.format(""))
    for when, late in ("03-05 04:50", False), ("03-05 05:00", True), ("03-07 12:00", True):
        assert shell.at(when).is_late("nightly/report") == late
    shell.run(job.format("--period 2021-03-05T03:00"))
    assert len(shell.successes()) == 2 and not shell.is_late("nightly/report")


def test_a_skipped_call_is_late(shell):
    shell.run(recipe("An alarm for a job that did not run"))
    for called, checked, late in ("09:00", "09:11", False), ("17:00", "17:11", True):
        shell.at(f"03-02 {called}").run("holdfast once --every '0 9 * * 1-5' sync/prices report")
        assert len(shell.successes()) == 1 and shell.at(f"03-02 {checked}").is_late("sync/prices") == late


def test_since_and_tolerate_delay_the_alarm(shell):
    Path(shell.sandbox.path("jobs.schedule")).write_text("STRICT=yes\n" + recipe("A new job").replace("2026", "2021"))
    assert [shell.at(when).is_late("nightly/stock") for when in ("03-11 04:50", "03-11 05:00")] == [False, True]
    shell.at("03-11 09:00").run("holdfast once --every '0 0/5 * * * ?' sync/feeds report")
    assert [shell.at(when).is_late("sync/feeds") for when in ("03-11 09:15", "03-11 09:20")] == [False, True]


def test_the_history_has_each_run_and_no_skipped_call(shell):
    for _ in range(2):
        runs = shell.run(recipe("Which jobs ran"))[1].split("OUTCOME\n")[1].splitlines()
        assert [run.split()[-1] for run in runs] == ["done", "3"] and shell.successes() == [runs[0].split()[0]]


def test_an_expected_job_becomes_overdue(shell):
    expect, show, forget = recipe("A new job", 1).splitlines()
    for when, state in ("03-01 12:00", "expected"), ("03-02 04:50", "expected"), ("03-02 05:10", "missed"):
        assert state in shell.at(when).run(f"{expect} >/dev/null; {show}")[1].splitlines()[1]
    assert shell.run(forget)[0] == 0 and shell.jobs()["jobs"] == []


def test_an_accepted_run_is_not_repeated(shell):
    job, accept, repeat = recipe("A run whose output was lost").splitlines()
    job = job.replace("-- echo", """-- sh -c 'report; echo "$0"'""")
    Path(shell.sandbox.path("jobs.schedule")).write_text("0 0 * * * 1h billing/mail\n")
    assert [shell.run(line)[1] for line in (job, job, repeat)] == ["exit code 71\n", "exit code 81\n", ""]
    assert shell.is_late("billing/mail")
    assert [shell.run(line)[1] for line in (accept, repeat, job)] == ["", "accepted\n", ""]
    assert not shell.is_late("billing/mail")
    assert len(shell.successes()) == 1


@pytest.mark.parametrize("hour", ["00:30", "01:30", "02:30", "03:30"])
def test_the_report_runs_at_any_hour(shell, hour):
    assert shell.at(f"03-02 {hour}").run(recipe("A report after three imports"))[1].split()[-1] == "report"


def test_the_report_needs_each_import_of_its_day(shell):
    script = recipe("A report after three imports")
    assert [shell.run(script)[1].split() for _ in range(2)] == [["import"] * 3 + ["report"], []]
    last = script.splitlines()[3]
    broken = script.replace(last, (last.replace("echo import", "false") + "\n") * 3)
    assert shell.at("03-02 03:00").run(broken.replace("\nwait", "\nwait $!")) == (80, "import\nimport\n")
    assert shell.run(last.replace("once", "once --force") + "\n" + script)[1] == "import\nreport\n"


def test_the_latch_needs_two_successes(shell):
    script = recipe("Wait for N workers").split("holdfast wait -n")[0]
    assert shell.run(script.replace("in 1 2", "in 1 1").replace("-w 10m", "-w 1"))[0] == 75
    assert sorted(shell.run(script + "cat log")[1].split()) == ["build/42/1", "build/42/2"]
