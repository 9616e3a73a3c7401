# SPDX-License-Identifier: MIT
"""Private servers on loopback ports. They end with this process, however it ends."""

from __future__ import annotations

import os
import socket
import subprocess
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from typing import Any

from .polling import until

LOOPBACK = "127.0.0.1"
ROOT = Path(__file__).resolve().parents[3]
TIMEOUT = 120  # seconds for a server to start


def _with_store(build: Path | str | None) -> Path:
    if build is None and "HF_WITH_STORE" in os.environ:
        return Path(os.environ["HF_WITH_STORE"]).resolve()
    return Path(build or os.environ.get("HF_BUILD") or ROOT / "build", "tests/lib/with_store").resolve()


@contextmanager
def server(kind: str, *options: str, build: Path | str | None = None, **popen: Any) -> Iterator[str]:
    """Starts the servers of a store, and yields its URL. ../with_store.c lists the kinds and the options.

    Without `build`, the program is $HF_WITH_STORE, or the one in $HF_BUILD or in build/. Further keywords go to Popen,
    such as `cwd`, the folder for the servers' files.
    """
    with server_and_kubeconfig(kind, *options, build=build, **popen) as (url, _):
        yield url


@contextmanager
def server_and_kubeconfig(
    kind: str, *options: str, build: Path | str | None = None, **popen: Any
) -> Iterator[tuple[str, str]]:
    """Like server(), but also yields the path of the credentials for the kind "kubernetes"."""
    script = 'echo "$0"; echo "$KUBECONFIG"; exec cat'  # it ends with its input, and the servers end with it
    argv = [str(_with_store(build)), kind, *options, "sh", "-c", script, "@URL@"]
    process = subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, **popen)
    assert process.stdin and process.stdout
    try:
        with process.stdin, process.stdout:
            url = process.stdout.readline().strip()
            if "://" not in url:
                raise RuntimeError(f"the servers of {kind} did not start")
            yield url, process.stdout.readline().strip()
    finally:
        # The servers are killed, but no limit suits the removal of their files. PostgreSQL has 300 for each database,
        # and a file system that is mounted with `discard` may wait for the disk at each.
        process.wait()


@contextmanager
def reserved_port() -> Iterator[int]:
    """Yields a port that no other test gets. It refuses connections until a server listens there with SO_REUSEADDR."""
    with socket.socket() as reservation:
        reservation.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        reservation.bind((LOOPBACK, 0))
        yield reservation.getsockname()[1]


class RedisServer:
    """A Redis with the test's own arguments, which the test may signal, stop, and start again on the same port."""

    def __init__(self, folder: str, *arguments: str) -> None:
        self.dir, self._arguments = os.path.abspath(folder), arguments
        self._stack = ExitStack()
        self.port = self._stack.enter_context(reserved_port())
        self.start()

    def start(self) -> None:
        argv = ["redis-server", "--bind", LOOPBACK, "--port", str(self.port), "--save", "", *self._arguments]
        self.process = subprocess.Popen(
            ["setpriv", "--pdeathsig", "KILL", *argv], cwd=self.dir, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL
        )
        until(self.responds, "redis-server answers", TIMEOUT)

    def responds(self) -> bool:
        assert self.process.poll() is None, "redis-server has ended"
        with suppress(OSError), socket.create_connection((LOOPBACK, self.port), TIMEOUT) as connection:
            connection.sendall(b"PING\r\n")
            return connection.recv(64).startswith(b"+PONG")
        return False

    def stop(self) -> None:
        self.process.kill()
        self.process.wait()

    def close(self) -> None:
        self.stop()
        self._stack.close()
