# SPDX-License-Identifier: MIT
"""A lock that waits for the leftovers of a dead job says so, and --kill-leftovers ends them."""

import json
import os
import signal
import subprocess
import time

import pytest
from conftest import ONCE, PYTHON, TODAY, until
from test_descendants import WAITING, await_drain, finish, start

POOL = """
import concurrent.futures, multiprocessing, os, signal
with concurrent.futures.ProcessPoolExecutor(2, multiprocessing.get_context("fork")) as pool:
    list(pool.map(abs, range(4)))
    print(*(child.pid for child in multiprocessing.active_children()), file=open("workers", "w"), flush=True)
    os.kill(os.getpid(), signal.SIGKILL)
"""
DEAF = "import signal; signal.signal(signal.SIGTERM, signal.SIG_IGN)"


def start_pool(box, *words, job=POOL):
    """The job kills itself, as the kernel would for lack of memory. Returns the run and its idle workers."""
    with open(box.path("err"), "a") as err:
        run = box.start(*words, box.name, PYTHON, "-c", job, stdout=subprocess.DEVNULL, stderr=err)
    workers = [int(pid) for pid in until(lambda: box.read("workers").split(), "the pool has workers")]
    os.unlink(box.path("workers"))
    return run, workers


def kill_all(pids):
    for pid in pids:
        os.kill(pid, signal.SIGKILL)


def listed(box, *words):
    return json.loads(box.run(*words, "--json", box.name).out)


def leftovers(box):
    return listed(box, "show").get("leftovers", [])


def test_a_killed_job_is_reported_everywhere_despite_quiet(box):
    with open(box.path("schedule"), "w") as file:
        file.write(f"* * * * * 1m {box.name}\n")
    run, workers = start_pool(box, "once", "-q", *TODAY, "--watchdog=3m", "--grace=1m", job=DEAF + POOL)
    (shown,) = until(lambda: leftovers(box), "show has the leftovers")
    processes = shown["processes"]
    assert shown["holder_pid"] == run.pid and any(f"(pid {pid}) and 1 more" in processes for pid in workers)
    until(lambda: f"{WAITING}: holding {box.name}, and waiting for {processes}" in box.read("err"), "run says so")
    assert f"the lock waits for {processes} on {shown['host']}" in box.run("show", box.name).out.decode()
    (job,) = listed(box, "jobs")["jobs"]
    assert (job["state"], job["leftovers"]) == ("running", f"{processes} on {shown['host']}")
    row = box.run("jobs", box.name).out.decode().splitlines()[1]
    assert row.split()[:3] == [box.name, "day", "running"] and f"LEFTOVERS: {processes}" in row
    assert listed(box, "jobs", "--schedule=schedule")["jobs"][0]["leftovers"] == job["leftovers"]
    assert f"LEFTOVERS: {processes}" in box.run("jobs", "--schedule=schedule").out.decode()
    assert box.run("ls", "--names", f"{box.name}*").out.decode().split() == [box.name]
    kill_all(workers)
    assert box.wait(run) == 137 and leftovers(box) == [] and listed(box, "jobs")["jobs"][0]["leftovers"] is None


def test_the_report_follows_the_processes_that_remain(box):
    run, (first, second) = start_pool(box, "run")
    until(lambda: leftovers(box), "show has the leftovers")
    kill_all([first])
    until(lambda: any(row["processes"].endswith(f"(pid {second})") for row in leftovers(box)), "one worker is named")
    kill_all([second])
    assert box.wait(run) == 137 and box.is_free(box.name)


@pytest.mark.parametrize("kind", ["--permits=3", "--shared"])
def test_each_of_several_holders_has_its_own_leftovers(box, kind):
    box.hold(box.name, kind)
    dead = {start_pool(box, "run", kind)[0].pid for _ in range(2)}
    until(lambda: {row["holder_pid"] for row in leftovers(box)} == dead, "show has both dead jobs, and no other")


def test_the_next_holder_is_not_blamed(box):
    start_pool(box, "run", "--on-loss=ignore")
    until(lambda: leftovers(box), "show has the leftovers")
    assert box.code("break", "--yes", box.name) == 0
    box.hold(box.name)
    assert leftovers(box) == []


def test_a_daemon_of_forking_is_no_leftover(box):
    run = start(box, "run", "--forking", "--kill-leftovers", "--grace=0.1", "--verbose", box.name, "-c", "./worker &")
    await_drain(box)
    assert leftovers(box) == [] and finish(box, run) == 0 and box.lines("log") == ["start", "end"]


def test_a_long_shutdown_is_reported_despite_quiet(box):
    run = start(box, "run", "-q", box.name, "./wrapper")
    stopped = time.monotonic()
    run.terminate()
    await_drain(box)
    assert time.monotonic() - stopped >= 5 and leftovers(box) and finish(box, run) == 143


@pytest.mark.parametrize("subcommand", [["run"], ONCE], ids=["run", "once"])
def test_kill_leftovers_terminates_idle_workers(box, subcommand):
    run, _ = start_pool(box, *subcommand, "-q", "--kill-leftovers", "--watchdog=3m", "--grace=1m")
    assert box.wait(run) == 137 and "terminating" in box.read("err") and "killing" not in box.read("err")
    until(lambda: box.processes() == {}, "no process is left")
    assert box.run(*subcommand, "-n", box.name, "echo", "again").out == b"again\n"


@pytest.mark.parametrize("is_stopped, code", [(False, 137), (True, 143)])
def test_kill_leftovers_kills_after_one_signal_and_the_grace(box, is_stopped, code):
    run = start(box, "run", "--kill-leftovers", "--grace=1.5", box.name, "./wrapper")
    ended = time.monotonic()
    os.kill(*(run.pid, signal.SIGTERM) if is_stopped else (int(box.read("wrapper.pid")), signal.SIGKILL))
    assert box.wait(run) == code and time.monotonic() - ended >= 1.5
    assert box.lines("log") == ["start", "signal"] and "killing worker (pid" in box.read("err")
    assert box.processes() == {} and box.is_free(box.name)


def test_kill_leftovers_spares_a_daemon(box):
    script = "setsid ./worker -daemon & ./wrapper; :"
    run = start(box, "run", "--kill-leftovers", "--grace=0.2", box.name, "-c", script, workers=2)
    run.terminate()
    assert box.wait(run) == 143
    box.touch("go")
    until(lambda: "end-daemon" in box.lines("log"), "the daemon ends by itself")
    assert "signal-daemon" not in box.lines("log") and "end" not in box.lines("log")


def test_a_periodic_job_ends_its_leftovers_by_default(box):
    run, _ = start_pool(box, "once", *TODAY)
    assert box.wait(run) == 137 and box.run("once", *TODAY, "-n", box.name, "echo", "again").out == b"again\n"


@pytest.mark.parametrize("script, code", [("sh -c 'kill -9 $$'; exit $?", 137), ("timeout 0.1 sleep 60", 124)])
def test_the_exit_code_of_a_script_tells_that_its_job_was_killed(box, script, code):
    script = f"./worker & until [ -s log ]; do sleep 0.05; done; {script}"
    run = start(box, "once", *TODAY, "--grace=0.2", box.name, "-c", script)
    assert box.wait(run) == code and "end" not in box.lines("log") and box.is_free(box.name)
