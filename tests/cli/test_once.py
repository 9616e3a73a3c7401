# SPDX-License-Identifier: MIT
"""`holdfast once`: who runs the command, what later callers get, and how marks are listed and broken."""
import contextlib
import json
import os
import pathlib
import signal
import sqlite3

import pytest

from conftest import AWAIT_GO, ONCE, SHORT_LEASE, children, until

LIMIT = 65536
STOPS = [signal.SIGHUP, signal.SIGINT, signal.SIGTERM]


def result(sandbox):
    repeated = sandbox.run(*ONCE, "--result", "n", "false")
    assert repeated.code == 0, repeated.err
    return repeated.out


def marks(sandbox):
    return json.loads(sandbox.run("show", "--json", "n").out).get("marks", [])


def test_waiters_and_late_callers_get_the_first_result(sandbox):
    first = sandbox.hold("n", "--result", subcommand="once", script=f"{AWAIT_GO}; echo first; echo noise >&2")
    waiters = [sandbox.start(*ONCE, "--result", "n", "false") for _ in range(3)]
    sandbox.await_waiter("n", 3)
    assert sandbox.code(*ONCE, "-n", "n", "false") == 75
    sandbox.touch("go")
    for process in first, *waiters:
        assert (sandbox.wait(process), process.out) == (0, b"first\n")
    late = sandbox.run("once", "--keep", "1d", "-n", "n", "false")
    assert (late.code, late.out, late.err) == (0, b"", b"")
    assert f":{first.pid} (holdfast) at ".encode() in sandbox.run(*ONCE, "--verbose", "n", "false").err
    assert sandbox.code("run", "n", "false") == 1
    assert sandbox.processes() == {}


@pytest.mark.parametrize("end, code", [("fails", 3), ("dies", 137), ("loses", 79)])
def test_the_next_caller_runs_if_the_first(sandbox, end, code):
    first = sandbox.hold("n", *SHORT_LEASE, subcommand="once", script=f"trap 'exit 0' TERM; {AWAIT_GO}; exit 3")
    second = sandbox.start(*ONCE, "--result", "n", "echo", "second")
    sandbox.await_waiter("n")
    if end == "fails":
        sandbox.touch("go")
    elif end == "dies":
        first.kill()
    else:
        sandbox.run("break", "--yes", "n")
    assert (sandbox.wait(first), sandbox.wait(second)) == (code, 0)
    assert result(sandbox) == b"second\n"


def test_a_success_after_a_loss_is_not_marked(sandbox):
    first = sandbox.hold("n", subcommand="once", script=AWAIT_GO)
    sandbox.run("break", "--yes", "n")
    sandbox.touch("go")
    assert sandbox.wait(first) == 79 and marks(sandbox) == []


def start_obedient_job(sandbox, *options):
    """Starts a job that exits with 0 when it is told to stop. Returns `once` and the job's process group."""
    once = sandbox.start(*ONCE, *options, "n", "-c", f"trap 'exit 0' HUP INT TERM; echo $$ >pid; {AWAIT_GO}",
                         preexec_fn=lambda: [signal.signal(number, signal.SIG_DFL) for number in STOPS])
    return once, int(until(lambda: sandbox.read("pid"), "the job runs"))


@pytest.mark.parametrize("number", STOPS)
@pytest.mark.parametrize("target", ["holdfast", "group", "all"])
def test_a_job_that_was_told_to_stop_is_not_done(sandbox, target, number):
    once, group = start_obedient_job(sandbox)
    for pid in {"holdfast": [once.pid], "group": [-group], "all": [once.pid, *sandbox.processes()]}[target]:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, number)
    assert sandbox.wait(once) == 128 + number and b"not marked done" in once.err
    assert sandbox.code(*ONCE, "-n", "n", "false") == 1


def test_a_job_that_ran_out_of_time_is_not_done(sandbox):
    once, _ = start_obedient_job(sandbox, "--max-hold", "3")
    assert sandbox.wait(once) == 79 and marks(sandbox) == []


def test_a_job_may_end_its_own_background_processes(sandbox):
    assert sandbox.code(*ONCE, "--result", "n", "-c", "sleep 60 & trap '' TERM; kill 0; echo answer") == 0
    assert result(sandbox) == b"answer\n"


def test_a_mark_ends_by_itself(sandbox):
    assert sandbox.code("once", "--keep", "100ms", "n", "true") == 0
    until(lambda: sandbox.code(*ONCE, "n", "false") == 1, "the command runs again")


@pytest.mark.parametrize("size", [0, LIMIT - 1, LIMIT, LIMIT + 1, 20 * LIMIT])
def test_binary_output_passes_whole_and_its_beginning_is_kept(sandbox, size):
    data = os.urandom(size)
    first = sandbox.run(*ONCE, "--result", "n", "cat", input=data)
    assert first.code == 0 and first.out == data and (b"64 KiB" in first.err) == (size > LIMIT)
    again = sandbox.run(*ONCE, "--result", "n", "false")
    assert (again.code, again.out) == (81 if size > LIMIT else 0, data[:LIMIT])
    assert sandbox.code(*ONCE, "n", "false") == 0


@pytest.mark.parametrize("store_fails", [False, True])
def test_an_earlier_run_with_the_same_pid_does_not_make_a_cut_result_whole(sandbox, store_fails):
    assert sandbox.code(*ONCE, "--result", "n", "true") == 0
    assert sandbox.code("forget", "n") == 0
    first = sandbox.hold("n", subcommand="once", script=f"{AWAIT_GO}; false")
    second = sandbox.start(*ONCE, "--result", "n", "-c", f": >began; head -c {LIMIT + 1} /dev/zero")
    sandbox.await_waiter("n")
    with contextlib.closing(sqlite3.connect(sandbox.path("locks.db"), timeout=60, isolation_level=None)) as db:
        companion = f"n#holdfast-whole-{second.pid}".encode()
        assert db.execute("UPDATE holdfast_mark SET name = ? WHERE instr(name, 'whole')", [companion]).rowcount == 1
        if store_fails:
            db.execute("CREATE TRIGGER fail BEFORE DELETE ON holdfast_mark WHEN instr(old.name, 'whole') "
                       "BEGIN SELECT RAISE(FAIL, 'no'); END")
    sandbox.touch("go")
    assert sandbox.wait(first) == 1
    assert (sandbox.wait(second) == 0) == os.path.exists(sandbox.path("began")) == (not store_fails)
    assert sandbox.code(*ONCE, "--result", "n", "false") == (1 if store_fails else 81)


def test_a_result_that_was_not_recorded_is_no_success(sandbox):
    first = sandbox.hold("n", "--result", subcommand="once", script=f"echo answer; : >written; {AWAIT_GO}")
    until(lambda: os.path.exists(sandbox.path("written")), "the output")
    relay, = until(lambda: [pid for pid in children(first.pid)
                            if sandbox.read(f"/proc/{pid}/comm") == "holdfast-relay\n"], "the relay")
    os.kill(relay, signal.SIGKILL)
    sandbox.touch("go")
    assert sandbox.wait(first) == 71
    assert sandbox.code(*ONCE, "--result", "n", "false") == 81


@pytest.mark.parametrize("output", ["/dev/null", "/dev/full"])
def test_output_reaches_the_store_only_with_result(sandbox, output):
    with open(output, "w") as file:
        sandbox.run(*ONCE, "n", "-c", "echo secret", stdout=file)
    assert [(mark["state"], mark["result_bytes"]) for mark in marks(sandbox)] == [("done", 0)]
    late = sandbox.run(*ONCE, "--result", "n", "echo", "again")
    assert (late.code, late.out) == (81, b"") and b"no result" in late.err


def test_a_daemon_keeps_writing_and_delays_nothing(sandbox):
    first = sandbox.start(*ONCE, "--result", "n", "-c", f"echo early; setsid sh -c '{AWAIT_GO}; echo late' &")
    until(lambda: first.poll() == 0, "once exits")
    assert result(sandbox) == b"early\n"
    sandbox.touch("go")
    sandbox.wait(first)
    assert first.out == b"early\nlate\n"
    until(lambda: sandbox.processes() == {}, "the relay exits")


def test_a_blocked_reader_does_not_delay_the_mark(sandbox, full_pipe):
    first = sandbox.start(*ONCE, "--result", "n", "echo", "answer", stdout=full_pipe[0])
    until(lambda: marks(sandbox), "the mark")
    assert result(sandbox) == b"answer\n" and first.poll() is None
    until(lambda: full_pipe[1]().endswith(b"answer\n"), "the output")
    assert sandbox.wait(first) == 0


def test_the_work_is_recorded_without_a_reader(sandbox):
    reader, writer = os.pipe()
    os.close(reader)
    with open(writer, "w") as broken:
        assert sandbox.code(*ONCE, "--result", "n", "-c", "echo a; sleep 0.1; echo b", stdout=broken) == 0
        assert sandbox.code(*ONCE, "endless", "yes", stdout=broken) == 128 + signal.SIGPIPE
    assert result(sandbox) == b"a\nb\n"


def test_a_full_disk_is_reported_and_the_result_survives(sandbox):
    with open("/dev/full", "w") as full:
        for _ in "first", "repeated":
            assert sandbox.code(*ONCE, "--result", "n", "echo", "answer", stdout=full) == 71
    assert result(sandbox) == b"answer\n"


def test_a_name_is_bound_to_its_request(sandbox):
    pathlib.Path(sandbox.path("order")).write_bytes(b"pay 5")
    assert sandbox.run(*ONCE, "--request-file", "-", "n", "cat", input=b"pay 5").out == b"pay 5"
    for same in "--request-text=pay 5", "--request-file=order":
        assert sandbox.code(*ONCE, same, "n", "false") == 0, same
    pathlib.Path(sandbox.path("order")).write_bytes(b"pay 5\0" b"0")
    for other in "--request-file=order", "--request-text=order", "--request-text=", "--quiet":
        refused = sandbox.run(*ONCE, "--result", other, "n", "false")
        assert (refused.code, refused.out) == (65, b"") and b"another request" in refused.err, other


def test_a_request_file_that_has_moved_is_not_another_request(sandbox):
    pathlib.Path(sandbox.path("order")).write_text("pay 5")
    first, again = (sandbox.run(*ONCE, "--request-file", "order", "n", "mv", "order", "done") for _ in range(2))
    assert (first.code, again.code) == (0, 64) and b"'order'" in again.err
    assert sandbox.code(*ONCE, "--request-file", "done", "n", "false") == 0


@pytest.mark.parametrize("options", [(), ("--force",), ("--tries=2", "-q", "-E", "0")])
def test_work_needs_keep_or_every(sandbox, options):
    refused = sandbox.run("once", *options, "n", "echo", "ran")
    assert (refused.code, refused.out) == (64, b"") and b"--keep or --every" in refused.err


def test_tries_end_until_the_mark_is_forgotten(sandbox):
    assert [sandbox.code(*ONCE, "--tries", "2", "n", "false") for _ in range(3)] == [1, 1, 80]
    assert sandbox.code(*ONCE, "--tries", "2", "-E", "80=9", "n", "true") == 9
    assert [(mark["state"], mark["tries"]) for mark in marks(sandbox)] == [("tried", 2)]
    assert b"the mark was removed" in sandbox.run("forget", "n").out
    assert sandbox.code(*ONCE, "--tries", "2", "n", "true") == 0


def test_marks_are_listed_apart_from_locks(sandbox):
    first = sandbox.run(*ONCE, "--result", "n", "echo", "answer")
    sandbox.hold("held")
    listed = json.loads(sandbox.run("ls", "--json").out)
    assert [(lock["name"], lock["detached"]) for lock in listed["locks"]] == [("held", False)]
    assert [(m["name"], m["pid"], m["result_bytes"]) for m in listed["marks"]] == [("n", first.pid, 7)]
    assert sandbox.run("ls").out.splitlines()[2].split()[:4] == [b"n", b"done", b"0", b"0"]
    assert sandbox.run("show", "n").out.splitlines()[1].split()[:3] == [b"-", b"done", b"once"]
    assert sandbox.run("ls", "--names").out == b"held\n"
    assert sandbox.run("ls", "--names", "--marks").out == b"n\n"
    assert sandbox.run("ls", "other*").out == b""


def test_invalid_options_run_nothing(sandbox):
    for options in ("--keep 0", "--keep 400d", "--tries 0", "--permits 2", "-s", "--standby", "--no-result",
                    "--request-file missing", "--request-file .", "--request-text a --request-text b"):
        assert sandbox.code(*ONCE, *options.split(), "n", "false") == 64, options
    assert sandbox.code("run", "--keep", "1h", "n", "false") == 64
