# SPDX-License-Identifier: MIT
"""A listing names the program that holds a lock, and not its agent."""
import json
import os
import signal
import subprocess

import pytest

from workers import HOLDFAST, LANGUAGES, PATIENCE, until

PROGRAMS = {"go": "worker", "node": "worker.mjs", "java": "Worker"}


@pytest.mark.parametrize("language", LANGUAGES)
def test_ending_the_listed_process_frees_the_lock(language, server, start, name, tmp_path):
    def claims():
        return json.loads(subprocess.check_output([HOLDFAST, "show", "--json", "--store", url, name]))["claims"]

    url = server("sqlite")
    worker = start(language, url)
    worker("hold", name, tmp_path / "log")
    until(claims, "the claim")
    [claim] = claims()
    assert (claim["program"], claim["pid"]) == (PROGRAMS[language], worker.pid)
    os.kill(claim["pid"], signal.SIGKILL)  # the workers ignore SIGTERM
    subprocess.run([HOLDFAST, "run", "--store", url, "-w", str(PATIENCE), name, "true"], check=True)
