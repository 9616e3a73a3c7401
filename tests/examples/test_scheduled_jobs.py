# SPDX-License-Identifier: MIT
"""The promises of the recipes for scheduled jobs."""
import shlex

import pytest
import yaml
from harness import until
from pages import block_with, cron_command, line_with, replaced

POD = yaml.safe_load(block_with("jobs.md", "kind: CronJob"))["spec"]["jobTemplate"]["spec"]["template"]["spec"]
BACKUP = block_with("jobs.md", "nightly/backup")
NIGHTLY = {
    "cron": cron_command("0 3 * * *  holdfast once"),
    "hourly": cron_command("touch done"),
    "systemd": line_with("jobs.md", "/bin/holdfast once").removeprefix("ExecStart="),
    "kubernetes": shlex.join(POD["containers"][0]["command"]),
}


@pytest.mark.parametrize("scheduler", NIGHTLY)
def test_a_waiter_takes_over_and_a_success_is_final(fleet, scheduler):
    fleet.begin("a", NIGHTLY[scheduler])
    fleet.call("b", NIGHTLY[scheduler])
    fleet.await_waiters("nightly/report", 1)
    assert fleet.finish("a", code=1)[0] == 1
    assert not fleet.file("done").exists()
    assert fleet.finish("b")[0] == 0
    assert fleet.complete("late", NIGHTLY[scheduler]) == (0, "")
    assert fleet.ran() == ["start a", "end a", "start b", "end b"]
    assert fleet.file("done").exists() == (scheduler == "hourly")


def test_only_two_hosts_wait(fleet):
    job, name = line_with("jobs.md", "--queue 2"), "nightly/report"
    fleet.begin("a", job)
    for host in "bcde":
        fleet.call(host, job)
    until(lambda: len(fleet.running()) == 3, "two hosts skip the job")
    fleet.await_waiters(name, 2)
    assert fleet.finish("a")[0] == 0
    assert [fleet.finish(host) for host in "bcde"] == [(0, "")] * 4
    assert fleet.started() == ["a"]


@pytest.mark.parametrize("option", ["--max-hold", "--at-least 5m"])
def test_a_second_host_and_a_late_one_skip_the_job(fleet, option):
    job = fleet.substitute(cron_command(option))  # once, because the schedule depends on the minute
    fleet.begin("a", job)
    assert fleet.complete("b", job) == (0, "")
    assert fleet.finish("a")[0] == 0
    assert fleet.complete("late", job) == (0, "")
    assert fleet.started() == ["a"]


def test_a_run_that_hangs_is_ended(fleet):
    job = cron_command("--max-hold")
    fleet.begin("a", replaced(job, "--max-hold 4m", "--max-hold 4s"))
    until(lambda: not fleet.running(), "the run is ended")
    until(lambda: fleet.complete("b", job)[1], "a later call runs the job", pause=0.2)
    assert fleet.ran() == ["start a", "start b", "end b"]


def test_a_failure_or_a_repeat_leaves_the_backup_intact(fleet):
    backup = fleet.file("backup.sql")
    backup.write_text("yesterday")
    assert fleet.complete("a", BACKUP, code=1)[0] == 1
    assert backup.read_text() == "yesterday"
    for host in "bc":
        assert fleet.complete(host, BACKUP) == (0, "")
        assert backup.read_text() == "output of b\n"


@pytest.mark.parametrize("scheduler", NIGHTLY)
def test_a_host_without_a_store_runs_nothing(fleet, scheduler):
    code, output = fleet.complete("a", f"HOLDFAST_STORE= {NIGHTLY[scheduler]}")
    assert code == 64 and "no store is named" in output and not fleet.started()


def test_the_night_outlasts_a_pause_of_the_store(fleet):
    fleet.sh("redis-cli -u redis://locks.example CLIENT PAUSE 3000")
    code, output = fleet.complete("a", NIGHTLY["cron"])
    assert code == 0 and output.endswith("output of a\n")
