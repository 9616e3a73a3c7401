# SPDX-License-Identifier: MIT
"""`holdfast once` with --period, --force and --reload-signal, on the store $HF_STORE (default: SQLite)."""

import json
import os
import pty
import signal

import pytest
from agent import Agent
from conftest import AWAIT_GO, ONCE, TODAY, until

PRINT = ("printenv", "HOLDFAST_PERIOD")


@pytest.mark.parametrize(
    "every, label",
    [("day", "2020-02-29"), ("week", "2020-W53"), ("quarter", "2020-Q4"), ("15m", "2020-01-01T01:15Z")],
)
def test_a_named_period_runs_once(box, every, label):
    line = ("--every", every, "--period", label.lower(), box.name, *PRINT)
    refused, first, again = (box.run("once", *force, *line) for force in ((), ("--force",), ()))
    assert (refused.code, refused.out) == (64, b"") and b"may be done already" in refused.err
    assert (first.code, first.out) == (0, f"{label}\n".encode())
    assert (again.code, again.out, again.err) == (0, b"", b"")


def test_a_made_up_period_leaves_the_current_one_alone(box):
    today = box.run("once", *TODAY, box.name, *PRINT).out.decode().strip()
    assert box.code("once", *TODAY, "--period", "2020-01-01", "--force", box.name, "true") == 0
    named = box.run("once", *TODAY, "--period", today, box.name, "false")
    (job,) = json.loads(box.run("show", "--json", box.name).out)["jobs"]
    assert (named.code, job["last_success_period"], job["missed"]) == (0, today, False)


@pytest.mark.parametrize("label", ["", "2021-02-29", "2021-2-3", "2021-02", "yesterday", "2990-01-01"])
def test_a_wrong_label_is_refused_with_an_example(box, label):
    done = box.run("once", *TODAY, "--period", label, box.name, "false")
    assert done.code == 64 and b"the current one is 20" in done.err


@pytest.mark.parametrize("options", [("--keep", "1h"), TODAY])
def test_force_runs_again_after_a_run_in_progress(box, options):
    first = box.hold(box.name, *options, subcommand="once", script=f"{AWAIT_GO}; echo first >>log")
    assert box.code("once", *options, "--force", "-n", box.name, "false") == 75
    forced = box.start("once", *options, "--force", box.name, "-c", "echo second >>log")
    box.touch("go")
    assert (box.wait(first), box.wait(forced), box.code("once", *options, box.name, "false")) == (0, 0, 0)
    assert box.lines("log") == ["first", "second"]


def test_a_force_that_cannot_run_forgets_nothing(box):
    assert box.code("once", *TODAY, box.name, "true") == 0
    other = box.hold(box.name, script=AWAIT_GO)
    assert box.code("once", *TODAY, "--force", "-n", box.name, "false") == 75
    box.touch("go")
    assert (box.wait(other), box.code("once", *TODAY, box.name, "false")) == (0, 0)


def test_a_record_that_cannot_be_written_is_reported(box):
    assert Agent(box).call("mutex", names=[f"#holdfast-job:{box.name}"], derived=1)["status"] == "HF_OK"
    done = box.run("once", *TODAY, "-q", box.name, "true")
    assert done.code == 0 and b"could not be recorded" in done.err


def test_force_gives_new_tries(box):
    assert [box.code("once", *TODAY, "--tries", "1", box.name, "false") for _ in range(2)] == [1, 80]
    assert box.run("once", *TODAY, "--tries", "1", "--force", box.name, "echo", "ran").out == b"ran\n"


def test_a_skip_on_a_terminal_says_who_and_when(box):
    master, terminal = pty.openpty()
    assert [box.code("once", *TODAY, box.name, "true", stderr=terminal) for _ in range(2)] == [0, 0]
    said = os.read(master, 4096)
    os.close(master)
    os.close(terminal)
    assert b"already done for 20" in said and b" by " in said and b" at " in said


def test_a_whole_result_of_the_limit_does_not_vouch_for_a_cut_one(box):
    for size, code in (65536, 0), (65537, 81):
        assert box.code(*ONCE, "--force", "--result", box.name, "head", "-c", str(size), "/dev/zero") == 0
        assert box.code(*ONCE, "--result", box.name, "false") == code
    assert box.run("ls", "--marks", "--names", f"{box.name}*").out == f"{box.name}\n".encode()


@pytest.mark.parametrize("options, code", [((), 129), (("--reload-signal", "usr1,SIGHUP"), 0)])
def test_a_reload_signal_does_not_mean_stop(box, options, code):
    script = f"trap ': >go' HUP; : >ready; {AWAIT_GO}; true"
    job = box.hold(box.name, "--keep", "1h", *options, subcommand="once", script=script)
    until(lambda: os.path.exists(box.path("ready")), "the trap is set")
    job.send_signal(signal.SIGHUP)
    assert box.wait(job) == code and (b"--reload-signal HUP" in job.err) == (code != 0)
    assert box.code(*ONCE, box.name, "false") == (code != 0)
