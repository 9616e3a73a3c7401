# SPDX-License-Identifier: MIT
"""The POSIX variant of the agent, under the imitation of macOS in xnu.c. ./check-portable runs these tests."""
import json
import os
import select
import socket
import subprocess
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[3]
HOLDFAST = os.environ["HOLDFAST"]
FOLDER, LIBRARY = os.path.split(os.environ["HF_XNU_LIBRARY"])
PRELOAD = ["env", f"LD_LIBRARY_PATH={FOLDER}", f"LD_PRELOAD={LIBRARY}"]
LEASE_MS = 600_000
TIMEOUT = 30  # seconds; generous, but far below the lease


class Agent:
    def __init__(self, url):
        self.process = subprocess.Popen([*PRELOAD, HOLDFAST, "serve"], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                        bufsize=0)
        self.last_id = 0
        assert self.call("hello", version=1, pid=os.getpid(), url=url, watchdog=LEASE_MS) == "HF_OK"

    def send(self, op, **members):
        self.last_id += 1
        self.process.stdin.write(json.dumps({"id": self.last_id, "op": op, **members}).encode() + b"\n")

    def receive(self, timeout=TIMEOUT):
        """Returns the next reply, or None."""
        is_ready = select.select([self.process.stdout], [], [], timeout)[0]
        return json.loads(self.process.stdout.readline()) if is_ready else None

    def call(self, op, **members):
        self.send(op, **members)
        return self.receive()["status"]


@pytest.fixture
def start():
    agents = []
    yield lambda url: agents.append(Agent(url)) or agents[-1]
    for agent in agents:
        agent.process.kill()
        agent.process.wait()


@pytest.fixture
def url(tmp_path):
    return f"sqlite://{tmp_path}/locks.db"


def wait_behind(start, url, name):
    holder, waiter = start(url), start(url)
    assert holder.call("mutex", names=[name]) == "HF_OK"
    waiter.send("mutex", names=[name])
    assert waiter.receive(timeout=1) is None
    return holder, waiter


def test_a_waiter_notices_the_death_of_the_holder(start, url):
    holder, waiter = wait_behind(start, url, "report")
    holder.process.kill()
    assert waiter.receive()["status"] == "HF_OK"


def test_a_waiter_notices_the_deaths_of_many_holders(start, url):
    holders, waiter = [start(url) for _ in range(20)], start(url)
    for number, holder in enumerate(holders):
        assert holder.call("mutex", names=[f"order{number}"]) == "HF_OK"
        waiter.send("mutex", names=[f"order{number}"])
    assert waiter.receive(timeout=1) is None
    for holder in holders[1:]:
        holder.process.kill()
    assert [waiter.receive()["status"] for _ in holders[1:]] == ["HF_OK"] * 19
    assert waiter.receive(timeout=1) is None


def test_a_holder_whose_fifo_was_removed_keeps_its_lock(start, url, tmp_path):
    holder, waiter = wait_behind(start, url, "report")
    for fifo in (tmp_path / "locks.db-clients").iterdir():
        fifo.unlink()
    assert waiter.receive(timeout=1) is None
    assert holder.call("release", of=2) == "HF_OK"


def test_an_agent_keeps_its_lock_when_nobody_reads_its_replies(start, url):
    holder, waiter = wait_behind(start, url, "report")
    holder.process.stdout.close()
    holder.send("ping")
    assert waiter.receive(timeout=2) is None
    assert holder.process.poll() is None


def test_the_last_client_leaves_no_log_that_a_restored_database_would_replay(start, url, tmp_path):
    agent = start(url)
    agent.process.stdin.close()
    assert agent.process.wait(TIMEOUT) == 0
    assert not (tmp_path / "locks.db-wal").exists()


@pytest.mark.parametrize("store", ["sqlite", "redis", "postgresql"])
def test_the_self_test_passes(url, store):
    on_store = [] if store == "sqlite" else [os.environ["HF_WITH_STORE"], store]
    command = [*on_store, *PRELOAD, HOLDFAST, "self-test", "@URL@" if on_store else url]
    result = subprocess.run(command, capture_output=True, text=True, timeout=300, check=False)
    assert result.stdout.endswith("10 passed, 0 failed, 0 skipped.\n"), result.stdout + result.stderr


@pytest.mark.parametrize("scheme", ["redis", "postgresql"])
def test_a_refused_connection_is_reported_as_such(scheme):
    """On macOS, a socket whose connect() has failed never becomes writable."""
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        url = f"{scheme}://127.0.0.1:{closed.getsockname()[1]}"
        result = subprocess.run([*PRELOAD, HOLDFAST, "self-test", url], capture_output=True, text=True, timeout=TIMEOUT,
                                check=False)
    assert result.returncode == 69 and "refused" in result.stdout, result.stdout + result.stderr


# Takes the place of system_macos.c, and runs the check that its first argument names. The others are the three clocks.
CHECK_PROGRAM = r"""
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include "self_test/checks.h"

static char **words;

const char *system_own_path(void) { return getenv("AGENT"); }

struct boot_clocks system_boot_clocks(void)
{
    return (struct boot_clocks){.awake_s = atoll(words[2]), .whole_s = atoll(words[3]), .leases_s = atoll(words[4])};
}

int main(int argc, char **argv)
{
    static const char *const outcomes[] = {[PASSED] = "ok", [SKIPPED] = "skipped", [FAILED] = "FAILED"};
    static struct trial trial = {.url = "memory:", .name = "report"};

    words = argv;
    for (const struct check *check = system_checks; check->title != NULL; check++)
        if (strcmp(check->title, argv[1]) == 0)
            check->run(&trial);
    trial_finish(&trial);
    printf("%s: %s\n", outcomes[trial.outcome], trial.text);
}
"""


@pytest.fixture(scope="module")
def macos_check(tmp_path_factory):
    program = tmp_path_factory.mktemp("checks") / "check"
    sources = [ROOT / f"cli/self_test/{name}.c" for name in ["checks_macos", "peer", "system_posix", "trial"]]
    command = ["cc", "-D_GNU_SOURCE", f"-I{ROOT}/cli", f"-I{ROOT}/include", "-o", program, "-xc", "-", *sources]
    subprocess.run([*command, "-ljansson"], input=CHECK_PROGRAM, text=True, check=True)

    def run(*words, agent=HOLDFAST):
        return subprocess.check_output([*PRELOAD, f"AGENT={agent}", program, *map(str, words)], text=True,
                                       timeout=TIMEOUT)

    return run


def test_the_check_of_signals_passes(macos_check):
    assert macos_check("signals").startswith("ok: an agent kept its lock")


def test_the_check_of_signals_fails_if_one_ends_the_agent(macos_check, tmp_path):
    agent = tmp_path / "agent"
    agent.write_text("""#!/bin/sh
for id in 1 2 3; do read -r request; echo '{"id": '$id', "status": "HF_OK"}'; done
""")
    agent.chmod(0o755)
    assert macos_check("signals", agent=agent) == "FAILED: the agent died during the release\n"


MONTH = 30 * 86400


@pytest.mark.parametrize(("awake", "whole", "leases", "start_of_line"), [
    (3600, 4200, 4200, "ok: this Mac has slept for 600 s"),
    (3600, 4200, 3600, "FAILED: this Mac has slept for 600 s"),
    (3600, 3600, 3600, "skipped: let this Mac sleep for 3 minutes"),
    (3600, 3780, 3780, "ok: this Mac"),
    (MONTH, MONTH + 260, MONTH, "skipped: "),  # a drift of 100 ppm is no sleep
    (MONTH, MONTH + 28800, MONTH + 28800 - 260, "ok: this Mac"),
])
def test_the_check_of_sleep_compares_the_clocks(macos_check, awake, whole, leases, start_of_line):
    assert macos_check("sleep", awake, whole, leases).startswith(start_of_line)
