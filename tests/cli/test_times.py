# SPDX-License-Identifier: MIT
"""The times of a run on the store $HF_STORE (default: SQLite), and the server timeout."""
import os
import socket

from conftest import ONCE, now

STORE = os.environ.get("HF_STORE", "")
HAS_SESSION = "session=" in STORE


def seconds_left(box, *options):
    done = box.run("run", *options, "deadline", "printenv", "HOLDFAST_DEADLINE")
    assert done.code == 0, done.err
    return float(done.out) - now()


def test_the_deadline_is_the_end_of_the_lease(box):
    assert 3500 < seconds_left(box, "--lease", "1h") < 3600
    assert 550 < seconds_left(box, "--lease", "1h", "--max-hold", "10m") < 600


def test_a_command_that_is_never_stopped_is_told_only_what_is_certain(box):
    assert (seconds_left(box, "--lease", "1h", "--on-loss", "ignore") < 10) == HAS_SESSION


def test_the_whole_grace_precedes_the_end(box):
    script = 'trap "sleep 3.5; : >{}; exit" TERM; sleep 99 & wait'
    runs = {end: box.start("run", f"--{end}", "18s", "--grace", "6s", end, "-c", script.format(end))
            for end in ("lease", "max-hold")}
    for end, run in runs.items():
        assert box.wait(run, timeout=60) == 79
        assert os.path.exists(box.path(end)), run.err


def test_at_least_beyond_max_hold_draws_a_warning(sandbox):
    done = sandbox.run("run", "--max-hold", "20s", "--at-least", "30s", "long", "true")
    assert done.code == 0 and b"--at-least is longer than --max-hold" in done.err
    assert sandbox.run("run", "--max-hold", "20s", "--at-least", "20s", "equal", "true").err == b""


def test_a_timeout_names_the_time_that_applied(sandbox):
    with socket.create_server(("127.0.0.1", 0)) as silent:
        url = "redis://127.0.0.1:%d" % silent.getsockname()[1]
        for words, named in [
            (("run", "--store", url, "n", "true"), b"is 2s; server-timeout= in the URL changes it"),
            (("run", "--store", url + "?server-timeout=300ms", "n", "true"), b"is 300ms; server-timeout="),
            ((*ONCE, "--store", url + "?server_timeout=9s", "--server-timeout", ".2", "n", "true"), b"is 200ms)"),
            (("metrics", "--store", url + "?serverTimeout=0.4s"), b"is 400ms;"),
        ]:
            done = sandbox.run(*words)
            assert done.code == 69 and b"the server timeout " + named in done.err, done.err


def test_a_server_timeout_out_of_range_is_refused(sandbox):
    for words in ("--server-timeout", "1ms"), ("--server-timeout", "1h"), ("--store", "memory:?server-timeout=2000s"):
        assert sandbox.code("run", *words, "n", "true") == 64


def test_a_time_in_a_url_needs_its_unit(sandbox):
    done = sandbox.run("run", "--store", "memory:?server-timeout=5", "n", "true")
    assert done.code == 64 and b"with its unit" in done.err, done.err
