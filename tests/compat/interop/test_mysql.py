# SPDX-License-Identifier: MIT
"""Runs the mysql: test programs on the MySQL 8 server from `tests/compat/interop/fetch FOLDER mysql`. `make test`
runs the same programs on Debian's MariaDB."""
import os
import re
import subprocess

import pytest

from agents import environment
from conftest import DIR, HERE, ROWS, label, peer_path

TESTS = os.environ.get("HF_TESTS", "")
GROUPS = "basic rw permits all queues loss operator".split()
PROGRAMS = {
    "contract": ["lib/with_store", "mysql", "stores/database/test_conformance-mysql", "@URL@"],
    "api": ["lib/with_store", "mysql", "api/test_api", "@URL@", *GROUPS],
    "faults": ["stores/database/test_database_faults", "mysql", f"{HERE}/../../../docs/stores/databases.md"],
    "crowd": ["stores/database/test_database_crowd", "mysql", "5"],
}


@pytest.mark.parametrize("program", PROGRAMS)
def test_on_mysql_8(program, request):
    mysqld = os.path.abspath(peer_path("mysql", "server", "bin", "mysqld"))
    argv = [os.path.join(TESTS, word) if "/" in word else word for word in PROGRAMS[program]]
    if not os.path.exists(argv[0]):
        pytest.skip("this build lacks the mysql: store")
    # The timeout allows for a busy machine. On an idle one, all programs together take about five minutes.
    done = subprocess.run(["setpriv", "--pdeathsig", "KILL", "--", *argv], env=environment(HF_MYSQLD=mysqld), cwd=DIR,
                          stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=900)
    text = done.stdout.decode(errors="replace")
    passed = sum(int(number) for number in re.findall(r"\[  PASSED  \] (\d+) test", text))
    ROWS.append((label(request.node.nodeid), f"{passed} tests" if passed else text.strip().splitlines()[-1]))
    assert done.returncode == 0, text[-8000:]
