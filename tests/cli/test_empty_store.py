# SPDX-License-Identifier: MIT
"""An empty $HOLDFAST_STORE, as a missing CI secret leaves it."""
import json
import os
import pathlib
import shutil
import subprocess
import tempfile

import pytest

from conftest import HOLDFAST, TIMEOUT

NOBODY = 65534
WARNING = "HOLDFAST_STORE is set but empty"

pytestmark = pytest.mark.skipif(os.path.lexists("/etc/holdfast/store"), reason="they would use this machine's store")


@pytest.fixture
def run(sandbox):
    """Runs holdfast with a private default store. That of root cannot be moved, so another user runs a copy."""
    with tempfile.TemporaryDirectory(dir="/tmp") as home:
        user = NOBODY if os.geteuid() == 0 else os.geteuid()
        os.chown(home, user, -1)
        for file in HOLDFAST, *pathlib.Path(HOLDFAST).parents[1].glob("src/libholdfast.so.?"):
            os.chown(shutil.copy(file, home), user, -1)
        env = {**sandbox.env, "HOLDFAST_STORE": "", "XDG_STATE_HOME": f"{home}/state", "LD_LIBRARY_PATH": home}
        yield lambda *args: subprocess.run(["./holdfast", *args], cwd=home, env=env, user=user, text=True,
                                           capture_output=True, timeout=TIMEOUT)


@pytest.mark.parametrize("line", ["run -q n true", "once -q n true", "lock -q --lease 1m n", "ls", "show n",
                                  "break --yes n", "top --once", "metrics", "bench --seconds 1 reentry"])
def test_each_subcommand_works_and_warns(run, line):
    subcommand, *rest = line.split()
    done = run(subcommand, *rest)
    assert (done.returncode, done.stderr.count(WARNING)) == (0, 1), done.stderr
    assert run(subcommand, "--store", "", *rest).returncode == 64


def test_doctor_fails_unless_a_store_is_named(run):
    done = run("doctor", "--json")
    first = json.loads(done.stdout)["findings"][0]
    assert (done.returncode, first["severity"]) == (78, "danger") and WARNING in first["text"]
    named = run("doctor", "--store", "sqlite:")
    assert WARNING not in named.stdout + named.stderr


@pytest.mark.parametrize("line", ["run n echo ran", "run --standby n echo ran", "once -q -E 0 -w 1h n echo ran",
                                  "lock --lease 1m n", "wait n"])
def test_a_local_store_can_be_refused(run, line):
    subcommand, *rest = line.split()
    for store in [], ["--store", "memory:"], ["--store", "SQLite3:locks.db"]:
        done = run(subcommand, "--require-shared", *store, *rest)
        assert (done.returncode, done.stdout) == (69, "") and "a shared store is required" in done.stderr


def test_the_local_default_is_noted_and_unfit_for_production(run):
    def origin(*options):
        done = run("doctor", "--json", "--accept", "environment", *options)
        (state,) = (each["severity"] for each in json.loads(done.stdout)["findings"] if each["topic"] == "origin")
        return done.returncode, state

    assert origin() == (0, "note")
    assert origin("--store", "sqlite:") == (0, "fine")
    assert origin("--production") == origin("--production", "--store", "sqlite:") == (78, "danger")
    assert origin("--production", "--accept", "origin") == (0, "accepted")
    assert run("doctor", "--production", "--no-store").returncode == 64
