# SPDX-License-Identifier: MIT
"""A service ends cleanly as process 1, where the kernel kills its agent with it.

`WORKER service URL PREFIX LOG` leads on PREFIX-leader, has three waiters for PREFIX-busy, and does the jobs
PREFIX-job-N once each. A job logs "begin N" and "end N". The service prints "ready", and shuts down at SIGTERM.
"""
import collections
import json
import os
import random
import signal
import subprocess
import time

import pytest

from workers import COMMANDS, HOLDFAST, LANGUAGES, PATIENCE, QUICK, Worker, descendants, until

SHUTDOWNS = 2 if QUICK else 50
AS_PROCESS_1 = ["unshare", *([] if os.getuid() == 0 else ["--map-root-user"]), "--pid", "--fork", "--mount-proc"]
CLEAN_EXIT = {"go": 0, "node": 0, "java": 128 + signal.SIGTERM}


def has_namespaces():
    return subprocess.run([*AS_PROCESS_1, "true"], capture_output=True).returncode == 0


def claims(url, prefix):
    """The name, the holders and the waiters of each lock with the prefix."""
    listing = subprocess.check_output([HOLDFAST, "ls", "--json", "--no-marks", "--store", url, f"{prefix}*"])
    return [(lock["name"], lock["held"], lock["waiting"]) for lock in json.loads(listing)["locks"]]


def ended_jobs(log):
    return [line for line in log.read_text().splitlines() if line.startswith("end ")]


def serve_and_shut_down(language, url, prefix, log):
    before = len(ended_jobs(log))
    with Worker([*AS_PROCESS_1, *COMMANDS[language], "service", url, prefix, log]) as service:
        assert service.line() == "ready"
        until(lambda: len(ended_jobs(log)) > before, "a job that has not been done before")
        time.sleep(random.uniform(0, 0.05))  # a job takes 30 ms, so the signal meets each of its steps
        os.kill(descendants(service.pid)[0], signal.SIGTERM)
        assert service.wait(PATIENCE) == CLEAN_EXIT[language]


@pytest.mark.parametrize("language", LANGUAGES)
@pytest.mark.parametrize("store", ["postgresql"] if QUICK else ["etcd", "postgresql"])
def test_a_shutdown_leaves_no_claim_and_repeats_no_work(server, start, name, tmp_path, store, language):
    if not has_namespaces():
        pytest.skip("this machine permits no PID namespace")
    url, log = server(store), tmp_path / "log"
    log.touch()
    start(language, url)("lock", f"{name}-busy")
    for _ in range(SHUTDOWNS):
        serve_and_shut_down(language, url, name, log)
        assert claims(url, name) == [(f"{name}-busy", 1, 0)]

    ends = collections.Counter(ended_jobs(log))
    assert ends == collections.Counter(f"end {number}" for number in range(1, len(ends) + 1))
    interrupted = log.read_text().count("begin") - len(ends)
    print(f"\n{language} on {store}: {SHUTDOWNS} shutdowns, no claim left; {len(ends)} jobs ended once each, "
          f"{interrupted} runs were interrupted")
