# SPDX-License-Identifier: MIT
"""A large fleet runs the recipe for cron, with its locks in a database that has the default limit of connections."""
from urllib.parse import urlsplit

import pytest
from harness import happens, server
from pages import line_with, replaced
from sandbox import TIMEOUT

HOSTS = 120
GROUP = 20  # hosts that start together
LIMITS = {"postgresql": 100, "mysql": 151}


@pytest.fixture(params=LIMITS)
def store(request):
    with server(request.param, f"--argument=--max-connections={LIMITS[request.param]}") as url:
        yield url


def connections(fleet):
    """Logs in as the application would, and counts the other connections."""
    at = urlsplit(fleet.url)
    if at.scheme == "mysql":
        client = f"mariadb --no-defaults --skip-ssl -h{at.hostname} -P{at.port} -u{at.username} -Ne"
        sessions = "information_schema.processlist WHERE user"
    else:
        client, sessions = f"psql '{fleet.url}' -XAtc", "pg_stat_activity WHERE datname IS NOT NULL AND usename"
    return int(fleet.sh(f"""{client} "SELECT count(*) - 1 FROM {sessions} = '{at.username}'" """))


def test_the_application_can_log_in_while_the_job_runs(fleet):
    # All hosts share this machine's processors with the server.
    job = replaced(line_with("jobs.md", "--queue 2"), " once ", " once --server-timeout 20s ")
    fleet.begin("first", job)
    for host in range(1, HOSTS):
        fleet.call(str(host), job)
        if (host + 1) % GROUP == 0:
            assert happens(lambda: len(fleet.running()) == 3, TIMEOUT), f"{connections(fleet)} connections stay"
    used = connections(fleet)
    print(f"{HOSTS} hosts keep {used} connections to {urlsplit(fleet.url).scheme}")
    assert used < GROUP
    assert [fleet.finish(host) for host in fleet.hosts] == [(0, "output of first\n")] + [(0, "")] * (HOSTS - 1)
    assert fleet.started() == ["first"]
