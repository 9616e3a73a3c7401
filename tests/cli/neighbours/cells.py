# SPDX-License-Identifier: MIT
"""Crosses the shapes of a job with its ends and the ways to run it. See README.md."""

import argparse
import contextlib
import functools
import itertools
import os
import signal
import sqlite3
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from job import MODES, TIMEOUT, Job, happens, report, until

SHAPES = {
    "direct": lambda job, worker: ["--", *worker.split()],
    "dash": lambda job, worker: ["-c", f"{worker}; exit $?"],
    "bash": lambda job, worker: ["-c", f"trap : EXIT; {worker}; exit $?"],
    "wrapper": lambda job, worker: ["--", job.wrapper(worker)],
    "pipeline": lambda job, worker: ["-c", f"{worker} | cat"],
    "timeout": lambda job, worker: ["--", "timeout", "300", job.wrapper(worker)],
    "inner-timeout": lambda job, worker: ["--", job.wrapper(f"timeout 300 {worker}")],
    "sudo": lambda job, worker: ["--", "sudo", "-u", "nobody", job.wrapper(worker)],
    "su": lambda job, worker: ["--", "su", "-s", "/bin/sh", "-c", job.wrapper(worker), "nobody"],
    "master": lambda job, worker: ["-c", f"{worker} master; exit $?"],
}
# In these shapes holdfast sees that the worker was killed. To it, the other scripts exit by themselves.
POOL_SHAPES = {
    "pool": lambda job, worker: ["--", *worker.split(), "master", "idle"],
    "pool-script": lambda job, worker: ["-c", f"cd . && {worker} master idle 2>&1"],
    "pool-timeout": lambda job, worker: ["--", "timeout", "300", *worker.split(), "master", "idle"],
}
HELP = subprocess.check_output(["holdfast", "run", "--help"], text=True)
SHORT_LEASE = ["--watchdog", "9s"]
OPTIONS = {
    "reload": ["--reload-master" if "--reload-master" in HELP else "--reload-signal", "HUP"],
    "loss": SHORT_LEASE,
    "max-hold": ["--max-hold", "12s"],
    "holdfast-killed": SHORT_LEASE,
    "exit-kill-leftovers": ["--kill-leftovers"],
    "TERM-kill-leftovers": ["--kill-leftovers"],
    "job-killed": ["-q"],
    "job-killed-kill-leftovers": ["-q", "--kill-leftovers"],
}


def children(pid):
    return [int(word) for word in Path(f"/proc/{pid}/task/{pid}/children").read_text().split()]


def finish_later(job):
    """Leaves time for a release that comes too early."""
    happens(lambda: job.pids("next"), 1.5)
    job.write("finish", "")


def end_by_exit(job, run):
    job.write("finish", "")
    job.judge()
    assert not job.pids("told"), "a healthy job was killed"
    assert run.wait(TIMEOUT) == 0, "a wrong exit code"


def end_by_signal(number, job, run):
    """Some shells and su keep the other signals from the worker, as they do without holdfast."""
    run.send_signal(number)
    if number == signal.SIGTERM:
        happens(lambda: job.pids("told") or job.pids("next"), TIMEOUT)
    finish_later(job)
    job.judge()
    assert job.pids("told") or number != signal.SIGTERM, "the stop has not arrived"
    run.wait(TIMEOUT)


def end_after_reload(job, run):
    run.send_signal(signal.SIGHUP)
    happens(lambda: job.pids("reload") or job.pids("next"), 10)
    finish_later(job)
    end_by_exit(job, run)
    assert len(job.pids("reload")) == 1, "not exactly one reload"


def end_by_killing_the_shell(job, run):
    job.await_event("tick", 30)  # by now holdfast has seen the session of su
    (command,) = (pid for helper in children(run.pid) for pid in children(helper))
    os.kill(command, signal.SIGKILL)
    finish_later(job)
    job.judge(healthy=command not in job.pids("start"))
    assert not job.pids("told"), "a healthy job was killed"


def end_by_loss(job, run):
    """A run that is stopped inside a transaction would block the whole SQLite store."""
    with contextlib.closing(sqlite3.connect(job.dir / "locks.db", timeout=TIMEOUT, isolation_level=None)) as db:
        db.execute("BEGIN IMMEDIATE")
        run.send_signal(signal.SIGSTOP)
        os.waitid(os.P_PID, run.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)
    job.judge(healthy=False)


def end_by_max_hold(job, run):
    job.judge(healthy=False)


def end_by_killing_holdfast(job, run):
    run.kill()
    job.judge(healthy=False)


def kill_the_master(job):
    """Acts as the kernel does for lack of memory. Returns the idle workers."""
    parents = {int(line[1]): int(line[2]) for line in job.events() if line[0] == "start"}
    (master,) = set(parents) & set(parents.values())
    os.kill(master, signal.SIGKILL)
    return sorted(set(parents) - {master})


def end_with_idle_workers(job, run):
    workers = kill_the_master(job)
    until(lambda: "but not the whole job" in job.messages(), "holdfast says what it waits for")
    until(lambda: "LEFTOVERS" in job.run("holdfast", "show", job.name).stdout, "show has the leftovers")
    finish_later(job)
    job.judge(healthy=False)
    assert sorted(job.pids("end")) == workers and not job.pids("told"), "a healthy job was killed"


def end_by_killing_idle_workers(job, run):
    workers = kill_the_master(job)
    job.judge(healthy=False)
    assert sorted(job.pids("told")) == workers, "the stop has not arrived"
    assert run.wait(TIMEOUT) == 128 + signal.SIGKILL, "a wrong exit code"


ENDS = {
    "exit": end_by_exit,
    **{name: functools.partial(end_by_signal, signal.Signals[f"SIG{name}"]) for name in ("TERM", "INT", "HUP", "QUIT")},
    "reload": end_after_reload,
    "shell-killed": end_by_killing_the_shell,
    "loss": end_by_loss,
    "max-hold": end_by_max_hold,
    "holdfast-killed": end_by_killing_holdfast,
    "exit-kill-leftovers": end_by_exit,
    "TERM-kill-leftovers": functools.partial(end_by_signal, signal.SIGTERM),
}
POOL_ENDS = {"job-killed": end_with_idle_workers, "job-killed-kill-leftovers": end_by_killing_idle_workers}


def run_cell(store, cell):
    """Returns what is wrong, or None."""
    shape, end, mode = cell
    with contextlib.closing(Job(store)) as job:
        job.env["SHELL"] = "/bin/bash" if shape == "bash" else "/bin/dash"
        command = (SHAPES | POOL_SHAPES)[shape](job, job.worker + (" reloads" if end == "reload" else ""))
        run = job.start("holdfast", *MODES[mode], *OPTIONS.get(end, []), job.name, *command)
        try:
            job.await_event("start", 3 if shape == "master" or shape in POOL_SHAPES else 1)
            job.start_successor(job.name)
            (ENDS | POOL_ENDS)[end](job, run)
        except (AssertionError, subprocess.TimeoutExpired) as failure:
            print(f"FAILED: {' '.join(cell)}: {failure}\n{job.messages()}", flush=True)
            return str(failure)
    return None


def is_quick(cell):
    """Each shape meets three or four ends, and all modes occur."""
    shape, end, mode = (list(axis).index(value) for axis, value in zip((SHAPES, ENDS, MODES), cell))
    return (cell[1] == "TERM" or (shape + end) % 4 == 0) and (shape + end) % len(MODES) == mode


def all_cells(quick):
    cells = [cell for cell in itertools.product(SHAPES, ENDS, MODES) if not quick or is_quick(cell)]
    cells += itertools.product(["pool"] if quick else POOL_SHAPES, POOL_ENDS, ["once"] if quick else MODES)
    return [cell for cell in cells if "--kill-leftovers" in HELP or "kill-leftovers" not in cell[1]]


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--store", help="the default is an SQLite file for each cell")
    parser.add_argument("--quick", action="store_true", help="only a ninth of the cells")
    options = parser.parse_args()
    cells = all_cells(options.quick)
    if (options.store or "").startswith("redlock:"):
        cells = [cell for cell in cells if "once" not in cell]  # it has no marks
    with ThreadPoolExecutor(16) as pool:
        results = list(pool.map(functools.partial(run_cell, options.store), cells))
    report((options.store or "sqlite").partition(":")[0], results)


main()
