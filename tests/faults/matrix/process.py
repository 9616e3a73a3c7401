# SPDX-License-Identifier: MIT
"""Child processes, and waits that have a deadline. Times are on the clock of /proc/uptime, which the jobs read."""

import asyncio
import bisect
import contextlib
import os
import shlex
import signal
import subprocess
import time
from collections.abc import Callable
from pathlib import Path
from typing import IO


def now() -> float:
    return time.clock_gettime(time.CLOCK_BOOTTIME)


class Watch:
    """Wakes the tasks of one cell when one of its processes has done something."""

    def __init__(self) -> None:
        self.changed = asyncio.Event()

    def notify(self) -> None:
        self.changed.set()
        self.changed = asyncio.Event()

    async def until(self, condition: Callable[[], object], deadline: float) -> bool:
        while not condition() and now() < deadline:
            with contextlib.suppress(asyncio.TimeoutError):
                await asyncio.wait_for(self.changed.wait(), deadline - now())
        return bool(condition())


def on_exit(pid: int, call: Callable[[], None]) -> None:
    loop = asyncio.get_running_loop()

    def exited() -> None:
        loop.remove_reader(descriptor)
        os.close(descriptor)
        call()

    try:
        descriptor = os.pidfd_open(pid)
    except ProcessLookupError:
        return call()
    loop.add_reader(descriptor, exited)


class Process:
    """A process in a session of its own, which dies with this program. `on_line` gets its standard error."""

    def __init__(
        self,
        argv: list[str],
        folder: Path,
        env: dict[str, str],
        watch: Watch,
        on_line: Callable[[str], None] = lambda line: None,
    ) -> None:
        self.argv, self.watch, self.on_line = argv, watch, on_line
        self.launched = now()
        self.code: int | None = None
        self.output = self.errors = ""
        self.open_pipes = 2
        pipe = subprocess.PIPE
        self.child = subprocess.Popen(
            ["setpriv", "--pdeathsig", "KILL", *argv],
            bufsize=0,
            cwd=folder,
            env=env,
            stdin=pipe,
            stdout=pipe,
            stderr=pipe,
            start_new_session=True,
        )
        for stream in self.child.stdout, self.child.stderr:
            assert stream
            asyncio.get_running_loop().add_reader(stream, self.read, stream)
        on_exit(self.child.pid, self.reap)

    def __str__(self) -> str:
        return shlex.join(self.argv)

    def read(self, stream: IO[bytes]) -> None:
        text = stream.read(65536).decode(errors="replace")
        if not text:
            asyncio.get_running_loop().remove_reader(stream)
            stream.close()
            self.open_pipes -= 1
        elif stream is self.child.stdout:
            self.output += text
        else:
            unfinished = self.errors.rpartition("\n")[2]
            self.errors += text
            for line in (unfinished + text).split("\n")[:-1]:
                self.on_line(line)
        self.watch.notify()

    def reap(self) -> None:
        self.code = self.child.wait()
        self.watch.notify()

    @property
    def is_gone(self) -> bool:
        """Its descendants have ended too, since they share its pipes."""
        return self.code is not None and self.open_pipes == 0

    async def result(self, seconds: float) -> int | None:
        """The exit code, or None if the process had to be killed."""
        ended = await self.watch.until(lambda: self.is_gone, now() + seconds)
        self.close()
        return self.code if ended else None

    def tell(self, line: str) -> None:
        assert self.child.stdin
        with contextlib.suppress(BrokenPipeError, ValueError):
            self.child.stdin.write(f"{line}\n".encode())

    def signal(self, number: signal.Signals) -> None:
        if self.code is None:
            os.kill(self.child.pid, number)

    def hang_up(self) -> None:
        assert self.child.stdin
        self.child.stdin.close()

    def close(self) -> None:
        self.hang_up()
        self.signal(signal.SIGKILL)


class Pauses:
    """Measures how late this process wakes. A busy machine adds that much to a round trip through a link."""

    STEP = 0.04

    def __init__(self) -> None:
        self.late: list[tuple[float, float]] = []

    async def measure(self) -> None:
        while True:
            due = now() + self.STEP
            await asyncio.sleep(self.STEP)
            self.late.append((now(), now() - due))

    def longest(self, since: float) -> float:
        return max((late for _, late in self.late[bisect.bisect(self.late, (since, 0.0)) :]), default=0)
