# SPDX-License-Identifier: MIT
"""Notifications to a service manager whose queue is full. tests/cli/neighbours has the real systemd."""

import contextlib
import os
import socket
import time

import pytest
from conftest import PYTHON, TIMEOUT, until

SAY_READY = """
import os, socket, time
socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM).sendto(b"READY=1", os.environ["NOTIFY_SOCKET"])
open("said", "w").close()
time.sleep(60)
"""


@pytest.fixture
def manager(sandbox):
    """Yields a socket that has no room, and an environment that names it."""
    name = f"holdfast-test-{sandbox.mark}"
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as receiver:
        receiver.bind(f"\0{name}")
        receiver.settimeout(TIMEOUT)
        with contextlib.suppress(BlockingIOError):
            while True:
                with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as other:
                    other.sendto(b"STATUS=other", socket.MSG_DONTWAIT, f"\0{name}")
        yield receiver, sandbox.env | {"NOTIFY_SOCKET": f"@{name}"}


def await_ready(receiver):
    while receiver.recv(4096) != b"READY=1":
        pass


def test_a_standby_is_ready_once_there_is_room(sandbox, manager):
    receiver, env = manager
    sandbox.hold()
    sandbox.start("run", "--standby", "name", "true", env=env)
    sandbox.await_waiter()
    await_ready(receiver)


def test_the_command_is_ready_after_a_long_stall(sandbox, manager):
    receiver, env = manager
    sandbox.start("run", "name", PYTHON, "-c", SAY_READY, env=env)
    until(lambda: os.path.exists(sandbox.path("said")), "the command has notified")
    time.sleep(6)
    await_ready(receiver)


def test_a_manager_that_never_reads_stops_no_run(sandbox, manager):
    ran = sandbox.run("run", "name", "echo", "ran", env=manager[1])
    assert (ran.code, ran.out) == (0, b"ran\n")
