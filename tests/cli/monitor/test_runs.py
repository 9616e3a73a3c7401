# SPDX-License-Identifier: MIT
"""--metrics-dir of run and once."""
import fcntl
import os
import resource
import time

from conftest import ONCE, SHORT_LEASE
from monitoring import HOSTILE, RUN_FILE, run_samples

DIR = ("--metrics-dir", "metrics")
LOCK_FILE = f"metrics/.holdfast-run-{os.geteuid()}.lock"


def counters(samples):
    return [samples[f"run_{name}_total"] for name in ("finished", "acquired", "failed", "lost")]


def write_file(sandbox, data):
    os.makedirs(sandbox.path("metrics"), exist_ok=True)
    with open(sandbox.path(RUN_FILE), "wb") as file:
        file.write(data)


def test_failure_success_busy_and_loss(sandbox):
    began = int(time.time())
    assert sandbox.code("run", *DIR, "name", "-c", "sleep 0.1; exit 3") == 3
    samples = run_samples(sandbox)
    assert counters(samples) == [1, 1, 1, 0] and samples["run_last_exit_code"] == 3
    assert 0.1 <= samples["run_last_hold_seconds"] <= time.time() - began
    assert samples["run_last_success_timestamp_seconds"] == 0

    assert sandbox.code("run", *DIR, "name", "true") == 0
    holder = sandbox.hold("name", *DIR, *SHORT_LEASE)
    assert sandbox.code("run", *DIR, "-w", "0.2", "name", "true") == 75
    samples = run_samples(sandbox)
    assert counters(samples) == [3, 2, 1, 0] and samples["run_last_success_timestamp_seconds"] >= began - 1
    assert samples["run_last_wait_seconds"] >= 0.1 and samples["run_last_hold_seconds"] == 0
    assert samples["run_hold_seconds_total"] >= 0.1
    assert samples["run_wait_seconds_total"] >= samples["run_last_wait_seconds"]

    assert sandbox.code("break", "--yes", "name") == 0 and sandbox.wait(holder) == 79
    samples = run_samples(sandbox)
    assert counters(samples) == [4, 3, 2, 1] and samples["run_last_loss_timestamp_seconds"] >= began - 1


def test_once_and_an_unusable_store(sandbox):
    assert [sandbox.code(*ONCE, *DIR, "name", "true") for _ in range(2)] == [0, 0]
    assert sandbox.code("run", *DIR, "--store", f"sqlite://{sandbox.dir}", "name", "true") == 69
    assert counters(run_samples(sandbox)) == [3, 1, 0, 0] and run_samples(sandbox)["run_last_exit_code"] == 69


def test_concurrent_runs_with_hostile_names_are_all_counted(sandbox):
    names = {**HOSTILE, b"\x01" * 1024: r"\x01" * 1024}
    runs = [sandbox.start("run", *DIR, "--store", "memory:", name, "true") for name in list(names) * 2]
    assert {sandbox.wait(run) for run in runs} == {0}
    assert run_samples(sandbox).by("name", "run_finished_total") == dict.fromkeys(names.values(), 2)
    assert {"metrics/" + name for name in os.listdir(sandbox.path("metrics"))} == {RUN_FILE, LOCK_FILE}


def test_names_are_bounded(sandbox):
    line = b'holdfast_run_last_timestamp_seconds{uid="0",name="n%d"} %d\n'
    write_file(sandbox, b"".join(line % (i, time.time() - (9 if i == 0 else 7) * 86400) for i in range(200)))
    for name in ("a", "b", "c", "n1"):
        assert sandbox.code("run", *DIR, name, "true") == 0
    finished = run_samples(sandbox).by("name", "run_finished_total")
    assert len(finished) == 201 and "n0" not in finished
    assert {name: count for name, count in finished.items() if count} == {"a": 1, "(other)": 2, "n1": 1}


def test_a_damaged_file_is_repaired(sandbox):
    tails = b'name"} 4', b'\xff"} 1', b'a"b"} 1', b'a\\"} 1', b'x"} nan', b"} 1", b"\0" * 9000, b"cut"
    write_file(sandbox, b"\n".join(b'holdfast_run_finished_total{uid="0",name="' + tail for tail in tails))
    assert sandbox.code("run", *DIR, "name", "true") == 0
    assert run_samples(sandbox).by("name", "run_finished_total") == {"name": 5}


def test_a_failure_to_write_changes_nothing(sandbox):
    def fails(reason, *options, **how):
        process = sandbox.run("run", "--store", "memory:", *options, "name", "-c", "exit 3", **how)
        assert process.code == 3 and b"cannot write metrics" in process.err and reason in process.err
        assert counters(run_samples(sandbox))[0] == 1 and len(os.listdir(sandbox.path("metrics"))) == 2

    assert sandbox.code("run", *DIR, "name", "true") == 0
    fails(b"Not a directory", "--metrics-dir", RUN_FILE)
    fails(b"too large", *DIR, preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_FSIZE, (1000, 1000)))
    with open(sandbox.path(LOCK_FILE)) as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        fails(b"another run", *DIR)
