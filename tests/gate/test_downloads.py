# SPDX-License-Identifier: MIT
"""A download is skipped only if its tool or its registry is missing. The registries here are on loopback."""
import functools
import http.server
import os
import socket
import subprocess
import threading
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[2]
FAILED, SKIPPED = 1, 77

# Each tool asks the registry at $URL for the package "absent".
COMMANDS = {
    "npm": "npm install --registry $URL --cache cache --fetch-retries 0 --no-audit --no-update-notifier absent",
    "go": "GOPROXY=$URL GOSUMDB=off GOMODCACHE=$PWD/cache go mod download example.org/absent@v1.0.0",
    "pip": "PIP_CONFIG_FILE=/dev/null \"$TOOLS/pip\" --isolated --disable-pip-version-check --retries 1 "
           "download -q -i $URL absent",
    "maven": "MAVEN_OPTS=-XX:TieredStopAtLevel=1 mvn -q -B -s settings.xml -gs settings.xml -Dmaven.repo.local=cache "
             "org.example:absent:1:goal",
}
FILES = {
    "package.json": "{}",
    "settings.xml": "<settings><mirrors><mirror><id>test</id><mirrorOf>*</mirrorOf><url>${env.URL}</url></mirror>"
                    "</mirrors></settings>",
}


@pytest.fixture(scope="session")
def python_tools():
    return subprocess.check_output([ROOT / "scripts/tools/python-tools"], text=True).strip()


@pytest.fixture
def fetch(tmp_path, python_tools):
    def fetch(command, port=0, files=FILES):
        for name, text in files.items():
            (tmp_path / name).write_text(text)
        env = {**os.environ, "HF_CACHE": str(tmp_path), "URL": f"http://127.0.0.1:{port}", "TOOLS": python_tools,
               "no_proxy": "127.0.0.1"}
        return subprocess.run([ROOT / "scripts/release/clients/fetched", command, *files], cwd=tmp_path, env=env,
                              capture_output=True, text=True, timeout=300)

    return fetch


@pytest.fixture(scope="session")
def empty_registry(tmp_path_factory):
    handler = functools.partial(http.server.SimpleHTTPRequestHandler, directory=tmp_path_factory.mktemp("registry"))
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), handler) as server:
        threading.Thread(target=server.serve_forever).start()
        yield server.server_port
        server.shutdown()


@pytest.mark.parametrize("tool", COMMANDS)
def test_an_unknown_package_is_a_failure(fetch, empty_registry, tool):
    ended = fetch(COMMANDS[tool], empty_registry)
    assert ended.returncode == FAILED, ended.stderr


@pytest.mark.parametrize("tool", COMMANDS)
def test_an_unreachable_registry_is_a_skip(fetch, tool):
    with socket.socket() as refusing:
        refusing.bind(("127.0.0.1", 0))
        ended = fetch(COMMANDS[tool], refusing.getsockname()[1])
    assert ended.returncode == SKIPPED, ended.stderr


def test_a_missing_tool_is_a_skip(fetch):
    assert fetch("./npm ci").returncode == SKIPPED


def test_a_stale_lock_file_is_a_failure(fetch):
    files = {"package.json": '{"dependencies": {"added": "file:added"}}',
             "package-lock.json": '{"lockfileVersion": 3, "packages": {"": {}}}'}
    ended = fetch("mkdir added && echo {} >added/package.json && npm ci --offline", files=files)
    assert ended.returncode == FAILED and "in sync" in ended.stderr, ended.stderr
