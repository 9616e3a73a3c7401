# SPDX-License-Identifier: MIT
"""The Go client's own tests and linters, with its usual tools, and the examples of its manual."""
import os
import re
import signal
import subprocess

import pytest

from guides import check_first_lock, has_waiter, standing_by
from workers import CLIENTS, HOLDFAST, QUICK, ROOT, Worker, until

CLIENT = ROOT / "bindings/go"
RACE = [] if QUICK else ["-race"]
slow = pytest.mark.slow


def test_go(run):
    assert subprocess.check_output(["gofmt", "-l", CLIENT, ROOT / "tests/clients/go"], text=True) == ""
    run("go", "vet", ".", cwd=ROOT / "tests/clients/go")
    run("go", "vet", ".", cwd=CLIENT)
    run("go", "test", "-count=1", "-parallel=8", *RACE, cwd=CLIENT)  # its tests mostly sleep


@slow
@pytest.mark.parametrize("platform", ["windows/amd64", "darwin/arm64", "darwin/amd64"])
def test_go_compiles_for_laptops(run, platform):
    system, processor = platform.split("/")
    run("env", f"GOOS={system}", f"GOARCH={processor}", "go", "vet", ".", cwd=CLIENT)
    run("env", f"GOOS={system}", f"GOARCH={processor}", "go", "vet", "./...", cwd=CLIENT / "examples")


@pytest.mark.parametrize("module", ["examples", pytest.param("examples/databases", marks=slow),
                                    pytest.param("examples/gocron", marks=slow),
                                    pytest.param("examples/prometheus", marks=slow)])
def test_go_examples(run, module):
    run("go", "vet", "./...", cwd=CLIENT / module)
    run("go", "test", "-count=1", *RACE, "./...", cwd=CLIENT / module)


@pytest.mark.parametrize("page", ["docs/guide/go.md", "bindings/go/README.md"])
def test_go_manual_quotes_tested_code(page):
    sources = list(CLIENT.glob("examples/*/*.go"))
    blocks = re.findall(r"```go\n(.*?)```", (ROOT / page).read_text(), re.S)
    assert blocks
    for block in blocks:
        is_on_the_path = re.match(r"// \w+\.go\n", block)  # tests/examples/paths runs these
        assert is_on_the_path or any(block in source.read_text() for source in sources), block


def test_go_first_lock_waits_for_a_rival(run, server):
    run("go", "build", "-o", CLIENTS / "go-first", "./first", cwd=CLIENT / "examples")
    check_first_lock([CLIENTS / "go-first"], server("sqlite"))


def test_go_service_of_the_manual(run, server):
    program, url = CLIENTS / "go-service", server("postgresql")
    run("go", "build", "-o", program, "./service", cwd=CLIENT / "examples")
    unnamed = subprocess.run([program], env={**os.environ, "HOLDFAST_STORE": ""}, capture_output=True, timeout=60)
    assert unnamed.returncode == 1 and b"no store is named" in unnamed.stderr
    with Worker([program], HOLDFAST_STORE=url) as service:
        assert service.line().startswith("invoice of")
        with standing_by([program], url, "billing") as successor:
            for leader in service, successor:
                agent = leader.child()
                leader.send_signal(signal.SIGTERM)
                assert leader.wait(60) == 0
                assert not os.path.exists(f"/proc/{agent}")
                until(lambda: not has_waiter(url, "billing"), "the successor's turn")
    run(HOLDFAST, "run", "--nonblock", "--store", url, "billing", "true")


@slow
@pytest.mark.parametrize("store", ["etcd", "zookeeper", "postgresql"])
def test_go_unattended_lease(run, server, monkeypatch, store):
    """On etcd and ZooKeeper, the agent's promise ends during the pause, although the agent keeps the lock."""
    monkeypatch.setenv("HOLDFAST_TEST_STORE", server(store))
    run("go", "test", "-count=1", "-run=SurvivesAPause", cwd=CLIENT)
