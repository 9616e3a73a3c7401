# SPDX-License-Identifier: MIT
"""`holdfast jobs`, on the store $HF_STORE (default: SQLite)."""

import json
import os
import signal
import socket
import time

import pytest

from agent import Agent
from conftest import AWAIT_GO, SHORT_LEASE, TODAY, until


def report(box, name=None):
    listed = box.run("jobs", "--json", name or box.name)
    assert listed.code == 0, listed.err
    return json.loads(listed.out)


def state(box):
    checked = box.run("jobs", "--check", "--json", f"{box.name}*")
    return json.loads(checked.out)["jobs"][0]["state"], checked.code


def outcomes(box):
    return [(run["state"], run["exit_code"], run["signal"]) for run in reversed(report(box)["runs"])]


def test_each_state_and_outcome(box):
    once, began = ("once", *TODAY, "--tries=2"), time.time()
    assert box.code("jobs", "--expect", *TODAY, box.name) == 0
    assert state(box) == ("expected", 0) and b"last run:     none" in box.run("show", box.name).out
    assert box.code(*once, box.name, "-c", "exit 3") == 3
    assert state(box) == ("failed", 82)
    second = box.hold(box.name, *once[1:], subcommand="once")
    until(lambda: outcomes(box)[-1] == ("running", None, None), "the run is recorded")
    assert state(box)[0] == "running"
    second.terminate()
    assert box.wait(second) == 143 and state(box) == ("given up", 82)
    assert box.code(*once, "--force", box.name, "sleep", "2.5") == 0  # outlasts the claim of its entry
    assert state(box) == ("done", 0)
    assert outcomes(box) == [("failed", 3, None), ("failed", None, 15), ("done", 0, None)]
    [job], [last, *_] = report(box).values()
    assert (last["host"], last["period"]) == (socket.gethostname(), job["last_success_period"])
    assert job["took_ms"] == last["took_ms"] >= 2500 and began < last["start_ms"] / 1000 < time.time()
    assert b"failed, exit code 3" in box.run("jobs", box.name).out


def test_a_death_and_a_loss_stay_in_the_history(box):
    dying = box.hold(box.name, *TODAY, *SHORT_LEASE, subcommand="once")
    time.sleep(float(os.environ.get("HF_FAR", 0)))  # far from the store, the start is recorded in the background
    until(lambda: outcomes(box), "the run is recorded")
    dying.send_signal(signal.SIGKILL)
    until(lambda: outcomes(box)[0][0] != "running", "the lease has ended", 60)
    losing = box.hold(box.name, *TODAY, subcommand="once", script=AWAIT_GO)
    assert box.code("break", "--yes", box.name) == 0
    box.touch("go")
    assert box.wait(losing) == 79 and box.code("once", *TODAY, box.name, "true") == 0
    assert [outcome[0] for outcome in outcomes(box)] == ["died", "lost", "done"]


def test_the_history_is_bounded_and_can_be_forgotten(box):
    for code in range(1, 27):
        assert box.code("once", *TODAY, box.name, "-c", f"exit {code}") == code
    assert box.code("once", *TODAY, "--period=2020-01-01", "--force", box.name, "-c", "exit 27") == 27
    assert box.code("once", *TODAY, box.name, "true") == 0
    assert [outcome[1] for outcome in outcomes(box)] == [*range(9, 28), 0]
    assert box.code("jobs", "--forget", box.name) == 0
    assert report(box) == {"jobs": []} and box.code("jobs", "--check", box.name) == 82
    assert box.code("once", *TODAY, box.name, "false") == 0


def test_an_expected_job_that_never_starts_is_missed(box):
    def expect_again():
        assert box.code("jobs", "--expect", "--every=2s", box.name) == 0
        return state(box) == ("missed", 82)

    until(expect_again, "the job is missed")
    lines = box.run("metrics").out.decode().splitlines()
    [due] = (line for line in lines if line.startswith("holdfast_job_due") and box.name in line)
    assert float(due.split()[-1]) < time.time()
    assert box.code("jobs", "--forget", box.name) == 0 and report(box) == {"jobs": []}


def test_a_history_that_cannot_be_written_fails_no_job(box):
    assert Agent(box).call("mutex", names=[f"#holdfast-job.01:{box.name}"], derived=1)["status"] == "HF_OK"
    done = box.run("once", *TODAY, box.name, "true")
    assert (done.code, done.err, state(box)) == (0, b"", ("done", 0))


def test_a_store_without_jobs_fails_the_check(sandbox):
    checked = sandbox.run("jobs", "--check")
    assert checked.code == 82 and b"has no periodic jobs" in checked.err
    assert (sandbox.code("jobs", "--check", "--json"), sandbox.code("jobs")) == (82, 0)


@pytest.mark.parametrize("policy, seconds", [("term", "60"), ("kill", "60"), ("ignore", "3.5")])
def test_max_hold_is_named(box, policy, seconds):
    stopped = box.run("once", *TODAY, "--max-hold=3", f"--on-loss={policy}", box.name, "sleep", seconds)
    assert stopped.code == 79 and b"reached its --max-hold of 3.00s" in stopped.err
    assert b"at its --max-hold of 3.00s" in box.run("jobs", box.name).out
    broken = box.hold(box.name, *TODAY, "--max-hold=1h", subcommand="once", script=AWAIT_GO)
    assert box.code("break", "--yes", box.name) == 0
    box.touch("go")
    assert box.wait(broken) == 79 and b"--max-hold" not in broken.err
    assert [run["max_hold_ms"] for run in report(box)["runs"]] == [None, 3000]


def test_control_characters_stay_text(box):
    name, evil = f"{box.name}[\x1b]0;x\x07\n", "\x1b[2J\r"
    env = dict(box.with_clock(0), HF_SKEW_HOST=evil) if "HF_SKEW_LIBRARY" in os.environ else box.env
    assert box.code("once", *TODAY, name, "true", env=env) == 0
    assert box.code("once", *TODAY, "--force", "--tries=1", "--note", evil, name, "false", env=env) == 1
    for args in ("jobs", name), ("jobs", f"{box.name}*"), ("jobs", evil), ("wait", "-n", name), ("wait", "-n", evil):
        done = box.run(*args)
        assert rb"\x1b" in done.out + done.err and not set(b"\x1b\x07\r") & set(done.out + done.err)
    assert report(box, name)["jobs"][0]["name"] == name


@pytest.mark.parametrize("args", ["--expect n", "--expect --every=day a*", "--every=day n", "--forget --check n"])
def test_wrong_arguments(sandbox, args):
    assert sandbox.code("jobs", *args.split()) == 64
