# SPDX-License-Identifier: MIT
"""A client that wants the lock for a job: `holdfast run` or `once`, or a script around `lock`, `renew` and `unlock`."""

import asyncio
import collections
import math
import signal
from collections.abc import Callable
from pathlib import Path

from process import Process, Watch, now, on_exit

JOB = str(Path(__file__).resolve().with_name("job"))
ON_END = 'echo "job: 0 lost=$HOLDFAST_LOST" >&2'

Spawn = Callable[[list[str], Callable[[str], None]], Process]


class Client:
    """`events` has the times of the job's reports, "gone" for its end by any means, and "loss" for that message."""

    def __init__(self, role: str, watch: Watch) -> None:
        self.role, self.watch = role, watch
        self.launched = now()
        self.events: dict[str, list[float]] = collections.defaultdict(list)
        self.given: dict[str, str] = {}  # what the job has found in its environment at its first start
        self.processes: list[Process] = []

    def on_line(self, line: str) -> None:
        if "is lost" in line:
            self.events["loss"].append(now())
        if not line.startswith("job: "):
            return
        _, at, event, *settings = line.split()
        self.events[event].append(float(at))
        if event == "start":
            given = dict(setting.split("=") for setting in settings)
            self.given = self.given or given
            on_exit(int(given["pid"]), self.on_job_gone)

    def on_job_gone(self) -> None:
        self.events["gone"].append(now())
        self.watch.notify()

    def first(self, event: str) -> float:
        return min(self.events[event], default=math.inf)

    @property
    def has_started(self) -> bool:
        return bool(self.events["start"])

    @property
    def is_working(self) -> bool:
        return self.has_started and not self.events["term"] and not self.events["gone"] and self.code is None

    @property
    def is_gone(self) -> bool:
        return self.code is not None and all(process.is_gone for process in self.processes)

    @property
    def messages(self) -> str:
        lines = (line for process in self.processes for line in process.errors.splitlines())
        return "\n".join(line for line in lines if not line.startswith("job: "))

    @property
    def code(self) -> int | None:
        raise NotImplementedError

    def finish(self, code: int) -> None:
        """Has the job exit with this code, now or as soon as it has started."""
        raise NotImplementedError

    def signal(self, number: signal.Signals) -> None:
        raise NotImplementedError


class Runner(Client):
    def __init__(self, role: str, watch: Watch, spawn: Spawn, argv: list[str]) -> None:
        super().__init__(role, watch)
        self.processes.append(spawn(argv, self.on_line))

    @property
    def code(self) -> int | None:
        return self.processes[0].code

    def finish(self, code: int) -> None:
        self.processes[0].tell(str(code))

    def signal(self, number: signal.Signals) -> None:
        self.processes[0].signal(number)


class TokenScript(Client):
    """Renews the token after each third of its lease. It exits with the code of the first command that fails."""

    def __init__(self, role: str, watch: Watch, spawn: Spawn, argv: list[str], mode: str, lease: float) -> None:
        super().__init__(role, watch)
        self.spawn, self.lease = spawn, lease
        self.exit_code: int | None = None
        self.job_code: int | None = None
        self.job: Process | None = None
        self.task = asyncio.create_task(self.live(argv, mode))

    async def call(self, *argv: str) -> int:
        self.processes.append(self.spawn(list(argv), self.on_line))
        code = await self.processes[-1].result(3600)
        return -1 if code is None else code

    async def live(self, argv: list[str], mode: str) -> None:
        self.exit_code = await self.call(*argv) or await self.hold(argv[0], mode)
        self.watch.notify()

    async def hold(self, holdfast: str, mode: str) -> int:
        token, _, fence = self.processes[0].output.strip().partition(" ")
        self.job = job = self.spawn(["env", f"HOLDFAST_FENCE={fence}", JOB, mode], self.on_line)
        self.processes.append(job)
        if self.job_code is not None:
            job.tell(str(self.job_code))
        renewed = self.processes[0].launched
        while not await self.watch.until(lambda: job.is_gone, max(renewed + self.lease / 3, now() + 0.01)):
            renewed = now()
            if code := await self.call(holdfast, "renew", f"--wait={self.lease * 2 / 3:.3f}", token):
                job.close()
                return code
        return await self.call(holdfast, "unlock", token) or job.code or 0

    @property
    def code(self) -> int | None:
        return self.exit_code

    def finish(self, code: int) -> None:
        self.job_code = code
        if self.job:
            self.job.tell(str(code))

    def signal(self, number: signal.Signals) -> None:
        if number == signal.SIGKILL and self.task.cancel():
            self.exit_code = -number
        for process in self.processes:
            process.signal(number)
