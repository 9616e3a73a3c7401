# SPDX-License-Identifier: MIT
"""Runs the cells of one store side by side, and gives each its verdict."""

import asyncio
import zlib
from collections.abc import Callable
from dataclasses import dataclass

import stories
from cell import Cell
from process import Pauses, now
from servers import Servers
from trial import Fault, Settings, Trial, Unsafe

VERDICTS = ("passed", "passed when repeated", "below the floor", "machine too slow", "FAILED")
PASSED, REPEATED, BELOW_FLOOR, PAUSED, FAILED = VERDICTS
CALM_PAUSE = 0.05  # seconds
REDLOCK_VOTES_AFTER = 68  # seconds, with max-lease=65s


@dataclass
class Outcome:
    cell: Cell
    verdict: str
    fault: str = ""
    transcript: str = ""
    unsafe: bool = False


class Worker:
    def __init__(self, servers: Servers, settings: Settings, report: Callable[[Outcome], None]) -> None:
        self.servers, self.settings, self.report = servers, settings, report
        self.pauses = Pauses()
        self.gate = asyncio.Lock()
        self.next_turn = 0.0

    async def run(self, cells: list[Cell]) -> None:
        measuring = asyncio.create_task(self.pauses.measure())
        running = []
        for cell in sorted(cells, key=lambda cell: (-cell.duration, zlib.crc32(str(cell).encode()))):
            running.append(asyncio.create_task(self.run_cell(cell)))
            await asyncio.sleep(0)
            async with self.gate:  # only one new cell queues there, so that a repetition need not wait for all
                pass
        await asyncio.gather(*running)
        measuring.cancel()

    async def await_turn(self, cell: Cell) -> None:
        """A cell needs the processor mostly at its start. So cells start one by one, and later while it is short."""
        if cell["votes"] == "aged":
            await asyncio.sleep(self.servers.started + REDLOCK_VOTES_AFTER - now())
        pace = self.settings.pace / (10 if cell.has("misuse") else 1)
        async with self.gate:
            await asyncio.sleep(self.next_turn - now())
            deadline = now() + pace
            while self.pauses.longest(now() - 1) > CALM_PAUSE and now() < deadline:
                await asyncio.sleep(0.2)
            self.next_turn = now() + pace

    async def run_cell(self, cell: Cell) -> None:
        """A busy machine can cause any fault of timing once. A fault of safety is never excused."""
        first = outcome = await self.attempt(cell)
        for _ in range(self.settings.repeats):
            if outcome.verdict in (FAILED, PAUSED) and not outcome.unsafe:
                outcome = await self.attempt(cell)
        if outcome.verdict == PASSED and first is not outcome:
            outcome = Outcome(cell, REPEATED, first.fault, first.transcript)
        self.report(outcome)

    async def attempt(self, cell: Cell) -> Outcome:
        await self.await_turn(cell)
        trial = Trial(cell, self.servers, self.settings)
        faults: list[Fault] = []
        try:
            await trial.open()
            for step in stories.tell, Trial.wind_down, Trial.check_exclusion, Trial.check_nothing_left:
                try:
                    await step(trial)
                except Fault as fault:
                    faults.append(fault)
                except (LookupError, OSError, ValueError) as error:  # as when a job is gone that an oracle looks at
                    faults.append(Fault(f"an oracle could not go on: {error!r}"))
            return self.judge(trial, faults)
        finally:
            trial.close()

    def judge(self, trial: Trial, faults: list[Fault]) -> Outcome:
        """A pause of this machine delays the links, and so counts as a round trip."""
        cell, pause, text = trial.cell, self.pauses.longest(trial.begun), "; ".join(map(str, faults))
        if not faults:
            return Outcome(cell, PASSED, "", trial.transcript())
        unsafe = any(isinstance(fault, Unsafe) for fault in faults)
        for verdict, round_trip in (BELOW_FLOOR, cell.round_trip), (PAUSED, pause):
            if not unsafe and (reason := cell.below_floor(round_trip)):
                return Outcome(cell, verdict, f"{text} ({reason})", trial.transcript())
        text += f" (the machine paused for up to {pause * 1000:.0f} ms)"
        return Outcome(cell, FAILED, text, trial.transcript(), unsafe)
