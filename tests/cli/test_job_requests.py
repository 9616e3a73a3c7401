# SPDX-License-Identifier: MIT
"""The requests of a period, and a job far from its store, on $HF_STORE (default: SQLite). -s prints the counts."""

import os
import time

import pytest
from harness.link import distant

SCHEME = os.environ.get("HF_STORE", "sqlite:").partition(":")[0]
RELEASES = 0 if SCHEME in ("sqlite", "etcd") else 2  # of the two records


def requests_of(box, *options):
    call = box.run("once", *options, box.name, "echo", "ran", env=dict(box.env, HOLDFAST_TRACE="1"))
    assert (call.code, call.out) == (0, b"ran\n")
    return sum(f": {verb} ".encode() in line for line in call.err.splitlines() for verb in ("attempt", "release"))


@pytest.mark.parametrize(
    "options, most",
    [(["--every=100ms"], 8), (["--every=100ms", "--tries=2"], 9), (["--every=* * * * * *"], 9)],
)
def test_a_period_takes_few_requests(box, options, most):
    first = requests_of(box, *options)
    time.sleep(1)  # until the next period
    later = requests_of(box, *options)
    print(f"\n{SCHEME} {' '.join(options)}: {first} requests in the first period, {later} in the next")
    assert later <= most + RELEASES


if SCHEME != "sqlite":

    @pytest.mark.parametrize("every", ["day", "0 0 1 1 *"])
    def test_a_job_runs_far_from_its_store(box, every):
        with distant(box.store, 0.15) as url:
            line = "once", "--store", url, "-n", "--every", every, "--tries=2", box.name
            assert box.code(*line, "false") == 1
            assert [box.run(*line, "echo", "ran").out for _ in range(2)] == [b"ran\n", b""]
        assert box.code("jobs", "--check", box.name) == 0
