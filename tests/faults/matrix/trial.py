# SPDX-License-Identifier: MIT
"""One run of a cell: its clients and their routes, and the oracles of safety, which hold in every story."""

import asyncio
import contextlib
import json
import math
import os
import random
import shlex
import signal
import sqlite3
import tempfile
import time
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from cell import WATCHDOG, Cell
from client import JOB, ON_END, Client, Runner, TokenScript
from factors import FLAGS, FRAME
from process import Process, Watch, now
from route import Route
from servers import Servers

NOON_HOURS = 12 - time.gmtime().tm_hour  # east of UTC. No day ends there while the matrix runs
NOON_ZONE = f"Etc/GMT{-NOON_HOURS:+}"
INHERITED = ("PATH", "LD_LIBRARY_PATH", "ASAN_OPTIONS", "LSAN_OPTIONS", "UBSAN_OPTIONS", "TSAN_OPTIONS")


class Fault(Exception):
    """The product has broken a promise."""


class Unsafe(Fault):
    """A promise that holds however slow the store or the machine is."""


def expect(condition: object, fault: str, kind: type[Fault] = Fault) -> None:
    if not condition:
        raise kind(fault)


@dataclass(frozen=True)
class Settings:
    holdfast: Path
    seed: int
    slack: float  # the seconds that a busy machine may add to each promised time
    pace: float  # the seconds between the starts of two cells of a store
    repeats: int
    sabotage: bool  # the waiter takes another name, which the oracle of overlaps must notice


class Trial:
    def __init__(self, cell: Cell, servers: Servers, settings: Settings) -> None:
        self.cell, self.servers, self.settings = cell, servers, settings
        self.folder = Path(tempfile.mkdtemp(prefix="c", dir=servers.folder))
        self.name = "job-" + self.folder.name.replace("_", "0")
        self.random = random.Random(f"{settings.seed} {cell}")
        self.watch = Watch()
        self.begun = now()
        self.clients: list[Client] = []
        self.processes: list[Process] = []
        self.longest_claim = 0.0  # how long a claim of one of the clients may outlast it
        self.broken_at = math.inf  # after a break, the manual allows an overlap
        self.soon = settings.slack + cell.hand_over
        self.patience = 20 + settings.slack + 60 * cell.round_trip  # for what has no promised time
        self.holders, self.rivals = (Route(cell, servers, self.folder, role) for role in ("holders", "rivals"))
        plain = cell.without("delay", "tls", "sentinel-tls").but({"tls": "off"} if cell.store == "postgresql" else {})
        self.near = Route(plain, servers, self.folder, "near")  # the observer's

    async def open(self) -> None:
        (self.folder / "request").write_text("order")
        for route in self.holders, self.rivals, self.near:
            await route.open()
        if self.cell.has("after"):
            input_name = f"{self.name}-input"
            await self.command(self.near, "once", "--keep=1d", "-w60", "--server-timeout=20s", input_name, "true")

    def close(self) -> None:
        for client in self.clients:
            client.signal(signal.SIGKILL)
        for process in self.processes:
            process.close()
        for route in self.holders, self.rivals, self.near:
            route.link.close()

    # ---- Processes

    def spawn(
        self, argv: list[str], env: dict[str, str], on_line: Callable[[str], None] = lambda line: None
    ) -> Process:
        inherited = {name: os.environ[name] for name in INHERITED if name in os.environ}
        own = {"HOME": str(self.folder), "TZ": NOON_ZONE, "WITNESS": str(self.folder / "witness")}
        self.processes.append(Process(argv, self.folder, inherited | own | env, self.watch, on_line))
        return self.processes[-1]

    def words(self, cell: Cell, url: str, mode: str) -> list[str]:
        watchdog = "" if cell.lease == WATCHDOG else f"--watchdog={cell.lease:g}"
        fields = {
            "renewed": f"--lease={cell.lease:g}" if cell.is_token else watchdog,
            "lease": f"{cell.lease:g}",
            "limit": f"{cell.limit:g}",
            "grace": f"{cell.grace:g}",
            "at_least": f"{cell.at_least:g}",
            "url": url,
            "script": f"exec {shlex.quote(JOB)} {mode}",
            "on_end": ON_END,
            "folder": self.folder,
            "probe": self.folder / f"probe-{len(self.clients)}",
            "request": self.folder / "request",
            "input": f"{self.name}-input",
            "zone": NOON_ZONE,
        }
        words = (word.format_map(fields) for word in " ".join(cell.texts(FRAME + FLAGS)).split())
        return [word for word in words if word]

    def client(self, role: str, cell: Cell, route: Route, *more: str, mode: str = "", name: str = "") -> Client:
        """Starts a client with the flags of `cell` and `more`. `mode` is the job's option for flock."""
        mode = mode or ("-s" if cell["kind"] == "reader" else "-x")
        argv = [str(self.settings.holdfast), cell["command"], *self.words(cell, route.url, mode), *more]
        if cell["command"] == "once" and not cell.has("every") and not cell.has("keep"):
            argv.append("--keep=1d")
        argv.append(name or self.name)
        self.longest_claim = max(self.longest_claim, cell.dead_holder_blocks, cell.dead_waiter_blocks, cell.at_least)
        env = route.env | ({"TZ": "UTC"} if cell["every"] == "shifted" else {})
        if cell["url-in"] == "variable" or cell.is_token:
            env["HOLDFAST_STORE"] = route.url

        def spawn(argv: list[str], on_line: Callable[[str], None]) -> Process:
            return self.spawn(argv, env, on_line)

        if cell.is_token:
            self.clients.append(TokenScript(role, self.watch, spawn, argv, mode, cell.lease))
        else:
            self.clients.append(Runner(role, self.watch, spawn, argv + ([] if cell.has("script") else [JOB, mode])))
        return self.clients[-1]

    async def command(self, route: Route, *words: str, codes: tuple[int, ...] = (0,)) -> Process:
        process = self.spawn([str(self.settings.holdfast), *words], route.env | {"HOLDFAST_STORE": route.url})
        code = await process.result(2 * self.patience)
        expect(code in codes, f"'{words[0]}' exited with {code}: {process.errors.strip()}")
        return process

    async def show(self, name: str = "") -> Any:
        """The state of a name, read without any delay."""
        return json.loads((await self.command(self.near, "show", "--json", "--timeout=20s", name or self.name)).output)

    async def stall(self, routes: list[Route], seconds: float) -> None:
        if self.cell.store == "sqlite":
            database = sqlite3.connect(self.folder / "locks.db", timeout=self.patience, check_same_thread=False)
            with contextlib.closing(database):
                await asyncio.to_thread(database.execute, "BEGIN IMMEDIATE")
                return await asyncio.sleep(seconds)
        for route in routes:
            route.link.stall(True)
        await asyncio.sleep(seconds)
        for route in routes:
            route.link.stall(False)

    # ---- Safety

    async def wind_down(self) -> None:
        """Ends what a failed story has left running. A waiter first gets its turn, which may show an overlap."""
        for client in self.clients:
            client.finish(1)
            client.finish(1)  # for a restart by --standby
        for number in signal.SIGTERM, signal.SIGKILL:
            await self.watch.until(lambda: all(client.code is not None for client in self.clients), now() + self.soon)
            for client in self.clients:
                client.signal(number)

    async def check_exclusion(self) -> None:
        # Nothing stops the job of a token. Its script learns of a loss from 'renew' or 'unlock'.
        if self.cell.is_token and any(client.code in (69, 79) and client.has_started for client in self.clients):
            return
        allowed_from = self.broken_at
        if self.cell["on-loss"] in ("stop", "ignore"):  # the job keeps its file after a loss
            allowed_from = min((client.first("loss") - self.settings.slack for client in self.clients), default=0)
        for client in self.clients:
            overlap = client.first("overlap")
            expect(overlap >= allowed_from, f"overlap: the {client.role} ran beside another job", Unsafe)

    async def check_nothing_left(self) -> None:
        gone = await self.watch.until(lambda: all(client.is_gone for client in self.clients), now() + self.patience)
        expect(gone, "left behind: a process", Unsafe)
        cell, names = self.cell, [self.name]
        names += [f"{self.name}#holdfast-queue-0"] if cell.has("queue") else []
        names += [f"{self.name}#holdfast-permit-{number}" for number in (0, 1)] if cell["kind"] == "permits" else []
        # A client that was killed, or that has lost the store, cannot remove its claims.
        orderly = all(client.code in (0, 1, 9, 65, 75, 80) for client in self.clients)
        expiry = 0 if orderly else self.longest_claim
        kept = max((client.first("start") + cell.at_least for client in self.clients if client.has_started), default=0)
        deadline = max(now() + expiry, kept + cell.expiry_delay) + self.soon
        for name in names:
            while True:
                late = now() > deadline
                if not (claims := (await self.show(name))["claims"]):
                    break
                expect(not late, f"left behind: a {claims[0]['state']} claim on {name}", Unsafe)
                await asyncio.sleep(min(3, self.soon))

    def transcript(self) -> str:
        lines = [f"store {self.holders.url}"]
        for client in self.clients:
            events = sorted((at, event) for event, times in client.events.items() for at in times if at)
            times = "".join(f", {event} {at - self.begun:.2f}" for at, event in events)
            lines.append(f"{client.role}: launch {client.launched - self.begun:.2f}{times}, exit code {client.code}")
            lines += [f"    {line}" for process in client.processes[:1] for line in [str(process)]]
            lines += [f"    {line}" for line in client.messages.splitlines()[-6:]]
        return "\n".join(lines)
