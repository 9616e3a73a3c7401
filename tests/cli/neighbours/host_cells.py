# SPDX-License-Identifier: MIT
"""Crosses the faults of a host with their moments and the ways to run a job. See README.md."""

import contextlib
import itertools
import shutil
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor

from disk import HAS_LOOP_DEVICES, Disk
from host_faults import AS_NOBODY, FAULTS
from job import MODES, TIMEOUT, Job, happens, is_alive, report, until

MOMENTS = ("during", "before", "end")
LEASE = 12  # seconds


def prepare_store(job, disk):
    shutil.chown(disk.dir, "nobody")
    job.env["HOLDFAST_STORE"] = f"sqlite://{disk.dir}/locks.db"
    assert job.start(*AS_NOBODY, "holdfast", "run", "earlier", "--", "true").wait(TIMEOUT) == 0, "no store"


def start(job, fault, mode):
    """Under faketime, Python cannot sleep."""
    holdfast = ["holdfast", *MODES[mode], "--verbose", "--watchdog", str(LEASE), job.name]
    command = [*AS_NOBODY, *fault.prefix, *holdfast, "-c", f"LD_PRELOAD= {job.worker} && echo result"]
    return job.start("sh", "-c", f'exec "$@" {fault.redirection()}', "sh", *command)


def starts_in_trouble(job, fault, run):
    def is_decided():
        return job.pids("start") or run.poll() is not None

    if not happens(is_decided, TIMEOUT if fault.allows_start else 3) and not fault.allows_start:
        fault.heal()
        happens(is_decided, 3)
    assert job.pids("start") or not fault.allows_start, "the job has not started"
    return job.pids("start")


def finish(job, fault, run):
    """The fault lasts until the run has ended, unless the run waits for its end."""
    job.write("finish", "")
    until(lambda: not any(map(is_alive, job.pids("start"))), "the worker is gone")
    assert not fault.spares_job or (job.pids("end") and not job.pids("told")), "a healthy job was killed"
    happens(lambda: run.poll() is not None and job.pids("next"), TIMEOUT if fault.allows_start else 3)
    assert job.pids("next") or not fault.allows_start, "the lock was not passed on"
    fault.heal()
    if fault.heals or job.pids("next"):
        job.judge(healthy=False)
    if fault.heals:
        assert run.wait(TIMEOUT) == 0 or not fault.allows_success, "a wrong exit code"


def judge_exit_codes(job, fault, run, mode):
    def is_done():
        return job.pids("end") and not job.pids("told") and fault.has_output()

    code = run.poll()
    assert code != 0 or is_done(), "exit code 0 for missing work"
    if mode == "once":
        retry = job.run("holdfast", "once", "--keep=1d", "-n", job.name, "--", "echo", "again")
        assert retry.returncode != 0 or retry.stdout or is_done(), "a retry skips missing work with exit code 0"
        assert code != 0 or not retry.stdout or not fault.keeps_mark, "a success has left no mark"


def play(job, fault, moment, mode):
    if moment == "before":
        fault.inject(None)
    run = start(job, fault, mode)
    if moment != "before" or starts_in_trouble(job, fault, run):
        job.await_event("start")
        job.start_successor(job.name)
        if moment != "before":
            fault.inject(run)
        if moment == "during":
            happens(lambda: job.pids("next"), LEASE + 1)
        finish(job, fault, run)
    judge_exit_codes(job, fault, run, mode)


def run_cell(cell):
    """Returns what is wrong, or None."""
    moment, name, mode = cell
    job = Job()
    with contextlib.closing(Disk(job.dir, FAULTS[name].file_system)) as disk, contextlib.closing(job):
        try:
            prepare_store(job, disk)
            play(job, FAULTS[name](job, disk), moment, mode)
        except (AssertionError, subprocess.TimeoutExpired) as failure:
            print(f"FAILED: {' '.join(cell)}: {failure}\n{job.messages()}", flush=True)
            return str(failure)
    return None


def main():
    names = sys.argv[1:] or list(FAULTS)
    if not HAS_LOOP_DEVICES:
        print("neighbours: skipped: the cells on ext4 need loop devices")
        names = [name for name in names if FAULTS[name].file_system != "ext4"]
    with ThreadPoolExecutor(24) as pool:
        report("host", list(pool.map(run_cell, itertools.product(MOMENTS, names, MODES))))


main()
