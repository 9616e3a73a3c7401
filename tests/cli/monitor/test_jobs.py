# SPDX-License-Identifier: MIT
"""Periodic jobs in show, ls, break and metrics."""
import json
import time

from conftest import until
from monitoring import scrape

DAY = 86400
DAILY = ("--every", "day", "--zone", "UTC", "--offset", f"{int(time.time() + DAY / 2) % DAY}s")  # now is its middle
SUCCESS, DUE = "job_last_success_timestamp_seconds", "job_due_timestamp_seconds"


def listing(sandbox, *args):
    return json.loads(sandbox.run(*args, "--json").out)


def test_the_last_success(sandbox):
    began = time.time()
    period = sandbox.run("once", *DAILY, "report", "printenv", "HOLDFAST_PERIOD").out.decode().strip()
    assert sandbox.code("once", *DAILY, "failing", "false") == 1
    shown = listing(sandbox, "show", "report")
    (job,), (mark,) = shown["jobs"], shown["marks"]
    assert (job["every"], job["last_success_period"], job["missed"], mark["state"]) == ("day", period, False, "done")
    assert began - 1 < job["last_success_ms"] / 1000 < time.time() + 1
    assert f"last success: period {period}, by " in sandbox.run("show", "report").out.decode()
    assert b"last success: none" in sandbox.run("show", "failing").out
    assert [each["name"] for each in listing(sandbox, "ls", "report")["marks"]] == [mark["name"]]
    samples = scrape(sandbox, "--marks")
    assert samples.by("name", SUCCESS) == {"report": job["last_success_ms"] / 1000, "failing": 0}
    assert samples.by("name", DUE) == {"report": job["due_ms"] / 1000, "failing": job["due_ms"] / 1000 - DAY}
    assert samples.by("prefix", "store_done_marks") == {"report": 1, "(other)": 0}
    assert not scrape(sandbox, "--no-jobs").by("name", DUE)


def test_forget_keeps_the_last_success(sandbox):
    for _ in range(2):
        assert sandbox.run("once", *DAILY, "report", "echo", "ran").out == b"ran\n"
        assert b"the mark was removed" in sandbox.run("forget", "report").out
        assert listing(sandbox, "show", "report")["jobs"][0]["last_success_ms"]


def test_a_missed_period_shows_until_the_job_is_forgotten(sandbox):
    assert sandbox.code("once", "--every", "100ms", "report", "true") == 0
    until(lambda: b"MISSED" in sandbox.run("show", "report").out, "a period is missed")
    assert scrape(sandbox).by("name", DUE)["report"] < time.time()
    assert sandbox.code("jobs", "--forget", "report") == 0
    assert not scrape(sandbox).by("name", DUE)


def test_a_run_and_its_waiter_are_listed_once(sandbox):
    sandbox.hold("report", *DAILY, subcommand="once")
    waiter = sandbox.start("once", *DAILY, "report", "true")
    sandbox.await_waiter("report")
    (lock,) = listing(sandbox, "ls")["locks"]
    assert (lock["name"], lock["held"], lock["waiting"]) == ("report", 1, 1)
    samples = scrape(sandbox)
    assert samples.by("prefix", "store_held") == samples.by("prefix", "store_waiting") == {"report": 1, "(other)": 0}
    claim = sandbox.claims("report")[1]["claim"]
    assert b"1 claim removed" in sandbox.run("break", "--yes", "--claim", claim, "report").out
    assert sandbox.wait(waiter) != 0


def test_the_jobs_of_a_schedule(sandbox):
    with open(sandbox.path("schedule"), "w") as file:
        file.write("* * * * * 1m report\n* * * * * 1m absent\n")
        file.write(f"@daily 1h absent since {time.strftime('%F', time.gmtime(time.time() + 3 * DAY))}\n")
    assert sandbox.code("once", *DAILY, "report", "true") == 0
    samples = scrape(sandbox, "--schedule", "schedule")
    assert samples.by("name", "job_late") == {"report": 0, "absent": 1}
    assert time.time() - 600 < samples.by("name", "job_scheduled_timestamp_seconds")["absent"] <= time.time() - 60
    assert not scrape(sandbox).by("name", "job_late")
