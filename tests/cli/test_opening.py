# SPDX-License-Identifier: MIT
"""Opening a store honours -w and signals, whatever the files of its URL are."""

import os
import signal

import pytest
from conftest import CLOSED_ADDRESS, open_files, until

URLS = {
    "redis": f"redis://{CLOSED_ADDRESS}?password-file=pipe",
    "postgresql": f"postgresql://{CLOSED_ADDRESS}/db?password-file=pipe",
    "kubernetes": "kubernetes:?kubeconfig=pipe",
}


def url_of(sandbox, store):
    """Falls back on Redis in a build that lacks the store."""
    built = sandbox.run("--version").out.decode().split()
    return URLS[store if store in built else "redis"]


def has_opened(process, name):
    return any(path.endswith(name) for path in open_files(process.pid))


@pytest.mark.parametrize("store", URLS)
def test_a_silent_pipe_ends_with_the_wait(sandbox, store):
    os.mkfifo(sandbox.path("pipe"))
    done = sandbox.run("run", "-w", "0.1", "--store", url_of(sandbox, store), "n", "true")
    assert done.code == 69 and b"pipe or terminal" in done.err


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGINT, signal.SIGHUP])
def test_a_signal_ends_the_opening(sandbox, number):
    os.mkfifo(sandbox.path("pipe"))
    process = sandbox.start("run", "--store", URLS["redis"], "n", "true")
    until(lambda: has_opened(process, "/pipe"), "the pipe is open")
    process.send_signal(number)
    assert sandbox.wait(process) == 128 + number


def test_a_late_writer_is_awaited(sandbox):
    os.mkfifo(sandbox.path("pipe"))
    process = sandbox.start("run", "--store", URLS["redis"], "n", "true")
    until(lambda: has_opened(process, "/pipe"), "the pipe is open")
    with open(sandbox.path("pipe"), "w") as pipe:
        pipe.write("secret\n")
    assert sandbox.wait(process) == 69 and b"cannot connect" in process.err


@pytest.mark.parametrize(
    "text", ["[" * 500_000 + "]" * 500_000, "[" + "".join(f"&a{i} x," for i in range(300_000)) + "]"], ids=len
)
def test_an_absurd_kubeconfig_is_refused(sandbox, text):
    with open(sandbox.path("config"), "w") as file:
        file.write(f"x: {text}")
    done = sandbox.run("run", "--store", "kubernetes:?kubeconfig=config", "n", "true")
    assert b"too deep or too large" in done.err or b"(kubernetes)" in sandbox.run("--version").out


def test_schema_knows_the_schemes_of_urls(sandbox):
    for scheme, usual in ("postgres", "postgresql"), ("mariadb", "mysql"):
        assert sandbox.run("schema", scheme).out == sandbox.run("schema", usual).out
    assert b"have tables" in sandbox.run("schema", "redis").err
