# SPDX-License-Identifier: MIT
"""The promises of the shell's recipes for leaders, semaphores, requests and deployments."""
import functools
import os
import time

import pytest
from harness import until
from pages import block_with, line_with, replaced

block = functools.partial(block_with, "recipes.md")
line = functools.partial(line_with, "recipes.md")

IN_TURN = ["start a", "end a", "start b", "end b"]

# A container is a file here. Like a real one, it outlives "docker run".
DOCKER = """#!/bin/sh
case $1 in
run) echo "$HOST" >"$3" && exec report ;;
rm) await may-remove && rm "$3" ;;
esac
"""


@pytest.mark.parametrize("name, script", [
    ("deploy/shop", replaced(line_with("shell.md", "one at a time"), "echo", "report")),
    ("schema/shop", line("report migrate")),
], ids=["first", "migration"])
def test_a_second_caller_runs_after_the_first(fleet, name, script):
    fleet.begin("a", script)
    fleet.call("b", script)
    fleet.await_waiters(name, 1)
    assert [fleet.finish(host)[0] for host in "ab"] == [0, 0]
    assert fleet.ran() == IN_TURN


def test_a_standby_takes_over_from_a_dead_leader(fleet):
    leader = line("--standby --watchdog")
    fleet.begin("a", leader)
    fleet.call("b", leader)
    fleet.await_waiters("leader/mailer", 1)
    assert fleet.started() == ["a"]
    fleet.crash("a")
    fleet.await_start("b")


def test_a_standby_is_healthy_but_not_the_leader(fleet):
    fleet.begin("a", line("--standby --watchdog"))
    fleet.call("b", line("--probe-file"))
    until(lambda: fleet.complete("probe", "holdfast probe mailer.state")[0] == 0, "the standby is healthy", pause=0.05)
    assert fleet.complete("probe", "holdfast probe --leader mailer.state")[0] != 0
    fleet.finish("a")
    assert fleet.finish("b") == (0, "running\n")


def test_a_killed_holder_removes_only_its_own_container(fleet):
    def containers():
        return list(fleet.file(".").glob("index-*"))

    fleet.program("docker", DOCKER)
    fleet.begin("a", "exec " + block("docker run"))
    fleet.hosts["a"].kill()
    fleet.sh("holdfast break --yes search/index")  # saves the wait for the lease
    fleet.begin("b", block("docker run"))
    fleet.file("may-remove").write_text("yes")
    until(lambda: len(containers()) == 1, "a container is removed")
    assert containers()[0].read_text() == "b\n"
    assert fleet.finish("b")[0] == 0 and not containers()


def test_the_fourth_download_waits(fleet):
    fleet.call("a", block("--permits 3"))
    fleet.await_waiters("downloads", 1)
    until(lambda: len(fleet.started()) == 3, "three downloads run")
    fleet.finish("a")
    assert fleet.ran()[:4] == ["start a"] * 3 + ["end a"] and len(fleet.started()) == 4


def test_jobs_get_different_gpus_and_a_large_one_gets_its_turn(fleet):
    large = replaced(line("gpus"), "'echo", "'report >/dev/null; echo")
    small = replaced(large, "--weight 2", "-n")
    fleet.begin("a", large)
    fleet.begin("b", small)
    fleet.call("c", large)
    fleet.await_waiters("gpus", 1)
    assert fleet.complete("newcomer", small)[0] == 75
    outputs = [fleet.finish(host)[1] for host in "bca"]
    assert outputs == [f"CUDA_VISIBLE_DEVICES={gpus}\n" for gpus in ("2", "2,3", "0,1")]


def test_a_new_weight_changes_the_limit(fleet):
    old, new = replaced(line("--weight 20"), "sleep 2 &", "report"), line("--weight 15")
    fleet.begin("old", old)
    for host in "ab":
        fleet.begin(host, new)
    assert fleet.complete("fourth", new)[0] == 75
    fleet.finish("old")
    for host in "cd":
        fleet.begin(host, new)
    assert fleet.complete("fifth", new)[0] == 75
    fleet.call("heavy", old)
    fleet.await_waiters("uploads", 1)
    fleet.finish("a")
    assert fleet.complete("newcomer", new)[0] == 75
    fleet.finish("b")
    fleet.await_start("heavy")


def test_hosts_share_the_rate(fleet):
    fleet.program("report", '#!/bin/sh\ndate +%s.%N >>"$RAN"\n')
    began = time.time()
    for host in "abcde":
        fleet.call(host, "./rate-limit.sh api/calls 2 report")
    assert [fleet.finish(host)[0] for host in "abcde"] == [0] * 5
    times = sorted(float(text) - began for text in fleet.ran())
    assert times[2] > 0.9 and times[4] > 1.9


@pytest.mark.parametrize("code, next_code", [(0, 0), (1, 80)])
def test_a_pause_follows_each_run(fleet, code, next_code):
    crawl = "./pause.sh crawl 10m report"
    assert fleet.complete("a", crawl, code)[0] == code
    assert fleet.complete("b", crawl)[0] == next_code
    assert fleet.started() == ["a"]


def test_one_process_rebuilds_the_cache(fleet):
    read = "./cache.sh rates 10 report"
    fleet.sh("echo old >rates; touch -d '1 hour ago' rates")
    fleet.begin("a", read)
    assert fleet.complete("b", read) == (0, "old\n")
    os.mkdir(fleet.path("bin/slow"))
    fleet.program("slow/holdfast", '#!/bin/sh\nreport >/dev/null\nPATH=${PATH#*:} exec holdfast "$@"\n')
    fleet.begin("slow", f"PATH={fleet.path('bin/slow')}:$PATH {read}")  # it pauses before it takes the lock
    assert fleet.finish("a") == fleet.finish("slow") == (0, "output of a\n")


def test_requests_that_overlap_charge_once(fleet):
    requests = replaced(block("8e03978e"), "-c 'echo", "-c 'report >/dev/null; echo")
    fleet.begin("a", requests)
    fleet.call("b", requests)
    fleet.await_waiters("payments/alice/8e03978e", 1)
    for host in "ab":
        output = fleet.finish(host)[1]
        assert "charged 5 EUR" in output and "exit code 65" in output
    assert fleet.file("charges").read_text() == "charged 5 EUR\n"


def test_only_the_newest_release_follows(fleet):
    def deploy(build):
        return replaced(line("--supersede"), '140 --note "release 1.4"', f"{build} --note 'build {build}'")

    fleet.on_url = False  # Redis does not list the notes of waiters
    fleet.begin("a", deploy("120"))
    for host, build in ("replaced", "130"), ("b", "140"):
        fleet.call(host, deploy(build))
        until(lambda: f"build {build}" in fleet.sh("holdfast show deploy/shop"), f"build {build} waits", pause=0.05)
    assert [fleet.finish(host)[0] for host in ("a", "b", "replaced")] == [0, 0, 77]
    assert fleet.complete("slow", deploy("139"))[0] == 77
    assert fleet.ran() == IN_TURN


def test_a_pipeline_that_has_lost_its_lock_writes_nothing(fleet):
    first, middle, last = block("deploy.token").split("\n\n")
    fleet.sh(first)
    fleet.begin("paused", replaced(middle, "echo 1.4", "report"))
    fleet.call("next", f"{first}\n{middle}".replace("deploy.token", "next.token").replace("1.4", "1.5"))
    fleet.await_waiters("deploy/shop", 1)
    fleet.sh("holdfast break --yes deploy/shop")
    assert fleet.finish("next")[0] == 0
    assert fleet.finish("paused")[0] == fleet.complete("late", middle)[0] == fleet.complete("late", last)[0] == 79
    assert fleet.file("release").read_text() == "1.5\n"
    assert fleet.sh(last.replace("deploy.token", "next.token")) == "released\n"


def test_maintenance_waits_for_jobs_and_keeps_new_ones_out(fleet):
    job = "./maintenance.sh job db/main report"
    for host in "ab":
        fleet.begin(host, job)
    fleet.call("operator", "token=$(./maintenance.sh begin db/main 2h swap); report; ./maintenance.sh end $token")
    fleet.await_waiters("db/main", 1)
    assert fleet.complete("before", job)[0] == 75
    for host in "ab":
        fleet.finish(host)
    fleet.await_start("operator")
    assert fleet.complete("during", job)[0] == 75
    assert fleet.finish("operator")[0] == fleet.complete("after", job)[0] == 0
    assert fleet.ran()[2:] == ["end a", "end b", "start operator", "end operator", "start after", "end after"]
