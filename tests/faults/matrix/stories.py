# SPDX-License-Identifier: MIT
"""What happens in a cell, and what the manual promises then. The stories are the same on every store."""

import asyncio
import contextlib
import json
import math
import signal
from pathlib import Path

import effects
from cell import JOB_LEASES, Cell
from client import JOB, Client
from factors import MISUSES
from process import now
from steps import exits, rival_of, starts
from trial import Trial, expect

TICK = 0.02  # /proc/uptime counts hundredths of a second


async def hold(trial: Trial, cell: Cell) -> Client:
    holder = trial.client("holder", cell, trial.holders)
    await starts(trial, holder)
    effects.check_grant(trial, cell, holder)
    return holder


async def queue_up(trial: Trial, role: str = "waiter", place: int = 1) -> Client:
    """Starts a waiter. It returns when the store lists it, or after a while, since not every store does."""
    cell = rival_of(trial.cell) if place == 1 else rival_of(trial.cell).without("queue")
    name = "another-name" if trial.settings.sabotage else ""
    waiter = trial.client(role, cell.but({"talk": "verbose"}), trial.rivals, name=name)
    if cell["term"] != "renewed":
        waiter.finish(0)

    def has_moved() -> bool:
        return waiter.has_started or waiter.code is not None

    await trial.watch.until(lambda: has_moved() or "waiting for" in waiter.messages, now() + trial.patience)
    deadline = now() + trial.soon
    while not await trial.watch.until(has_moved, now() + 0.3 + 3 * cell.round_trip) and now() < deadline:
        if sum(claim["state"] == "waiting" for claim in (await trial.show())["claims"]) >= place:
            break
    return waiter


async def takes_over(trial: Trial, waiter: Client, free: float, after: str) -> None:
    """The waiter must start soon after the time `free`. A new holder's first renewals must work too."""
    await trial.watch.until(lambda: waiter.has_started or waiter.code is not None, free + trial.soon + TICK)
    expect(waiter.has_started or waiter.code is None, f"the {waiter.role} exited with {waiter.code} and did not run")
    expect(waiter.first("start") <= free + trial.soon, f"the {waiter.role} was late after {after}")
    if trial.cell["term"] == "renewed":
        await works_until(trial, waiter, waiter.first("start") + min(trial.cell.lease, 10))
    waiter.finish(0)
    await exits(trial, waiter, 0)


async def works_until(trial: Trial, client: Client, deadline: float) -> None:
    ended = await trial.watch.until(lambda: not client.is_working, deadline)
    expect(not ended, f"the {client.role}'s healthy job was ended")


async def interrupt(trial: Trial, with_rivals: bool) -> None:
    """Stalls for a third of the lease. It begins with a request of the holder, which is the worst moment."""
    cell, link = trial.cell, trial.holders.link
    if cell["term"] == "renewed":
        await asyncio.sleep(trial.random.uniform(0, cell.validity / 3))
    link.spoke.clear()
    with contextlib.suppress(asyncio.TimeoutError):
        await asyncio.wait_for(link.spoke.wait(), cell.validity / (6 if cell["term"] == "fixed" else 3))
    await trial.stall([trial.holders, trial.rivals] if with_rivals else [trial.holders], cell.validity / 3)


async def renewed_job(trial: Trial) -> None:
    cell = trial.cell
    holder = await hold(trial, cell)
    await effects.check_sharing(trial)
    waiter = await queue_up(trial)
    second = await queue_up(trial, "second waiter", 2) if effects.has_order(cell) else None
    await effects.check_busy(trial, holder)
    end = holder.first("start") + JOB_LEASES * cell.lease
    if cell["story"] == "outage":
        await interrupt(trial, with_rivals=True)
        end = max(end, now() + cell.validity)
    await works_until(trial, holder, end)
    expect(waiter.code is None, f"the waiter exited with {waiter.code} while the lock was held")
    holder.finish(0)
    free = max(now(), holder.first("start") + cell.at_least + (cell.expiry_delay + 1 if cell.at_least else 0))
    if cell["command"] == "once":
        await effects.check_done(trial, waiter, free)
    else:
        await takes_over(trial, waiter, free, "the release")
        expect(waiter.first("start") + TICK >= holder.launched + cell.at_least, "--at-least was cut short")
        effects.check_fences(trial, holder, waiter)
    if second:
        expect(second.first("start") > waiter.first("start"), "the second waiter overtook the first, with --fair")
        await takes_over(trial, second, now(), "the release")
    await exits(trial, holder, 0)
    effects.check_end(trial, holder, lost=False)


async def limited_job(trial: Trial) -> None:
    """The job wants more time than --lease or --max-hold gives it."""
    cell = trial.cell
    holder = await hold(trial, cell)
    free = holder.first("start") + cell.limit + cell.expiry_delay
    if cell["story"] == "outage":
        await interrupt(trial, with_rivals=False)
        free += cell.validity / 3  # the store counts a delayed renewal from its arrival
    waiter = await queue_up(trial)
    free = max(now(), free)
    await meets_its_limit(trial, holder)
    if cell.has("standby"):
        holder.finish(0)
    await takes_over(trial, waiter, free, "the end of the lease")
    expect(waiter.first("start") >= holder.launched + 0.98 * cell.limit - cell.grace - 0.5, "the lock ended early")
    if cell["on-loss"] == "stop":
        holder.signal(signal.SIGTERM)
    holder.finish(0)
    restarted = (0, effects.busy_code(cell)) if cell["wait"] == "nonblock" or cell.has("queue") else (0,)
    await exits(trial, holder, *(restarted if cell.has("standby") else (79,)))
    expect(holder.code != 0 or len(holder.events["start"]) == 2, "--standby did not restart the job")
    effects.check_end(trial, holder, lost=True)


async def meets_its_limit(trial: Trial, holder: Client) -> None:
    """The grant began between the holder's launch and the start of its job."""
    cell, action = trial.cell, trial.cell["on-loss"]
    earliest = holder.launched + cell.limit - min(0.5, cell.limit / 20 + TICK) - 0.02 * cell.limit - 2 * TICK
    latest = holder.first("start") + cell.limit + trial.settings.slack
    if action in ("stop", "ignore"):
        await works_until(trial, holder, latest)
        state = Path(f"/proc/{holder.given['pid']}/stat").read_text().split()[2]
        return expect((state == "T") == (action == "stop"), f"the job is in state {state} after --on-loss {action}")
    await trial.watch.until(lambda: holder.events["gone"], latest)
    expect(holder.events["gone"], "the job outlived its limit")
    expect(holder.first("gone") >= earliest, "the job was killed before its limit")
    if action == "kill":
        return expect(not holder.events["term"], "the job got SIGTERM with --on-loss kill")
    expect(holder.first("term") >= earliest - cell.grace, "SIGTERM came before the grace period")
    in_time = holder.first("term") <= latest - cell.grace
    expect(in_time or "grace" in holder.messages, "SIGTERM came later than the grace period, without a warning")


async def dead_holder(trial: Trial) -> None:
    cell = trial.cell
    holder = await hold(trial, cell)
    waiter = await queue_up(trial) if cell["term"] == "renewed" else None
    expect(holder.is_working or not waiter, "the holder's healthy job was ended")
    holder.signal(signal.SIGKILL)
    free = now() + max(cell.dead_holder_blocks, cell.at_least)
    waiter = waiter or await queue_up(trial)
    await takes_over(trial, waiter, max(free, now()), "the holder's death")
    effects.check_fences(trial, holder, waiter)


async def dead_waiter(trial: Trial) -> None:
    """Only the waiters have the cell's lease. The holder fails, so that `once` has work left."""
    cell = trial.cell
    holder = await hold(trial, rival_of(cell).without("lease", "term", "grace"))
    victim = await queue_up(trial, "killed waiter")
    waiter = await queue_up(trial, place=2)
    expect(victim.code is None, f"a waiter exited with {victim.code} while the lock was held")
    victim.signal(signal.SIGKILL)
    holder.finish(1)
    await takes_over(trial, waiter, now() + cell.dead_waiter_blocks, "the death of the waiter before it")
    await exits(trial, holder, 1)


async def broken_lock(trial: Trial) -> None:
    """An operator is as far away as the holder, and must see what one beside the servers sees."""
    cell, far = trial.cell, trial.rivals
    holder = await hold(trial, cell)
    verdicts = []
    for route in trial.near, far:
        findings = json.loads((await trial.command(route, "doctor", "--json", codes=(0, 78))).output)["findings"]
        verdicts.append({finding["topic"].split()[-1] for finding in findings if finding["severity"] == "danger"})
    expect(verdicts[1] <= verdicts[0], f"from afar, 'doctor' sees more dangers: {sorted(verdicts[1] - verdicts[0])}")
    for pattern in [], [trial.name]:
        listed = (await trial.command(far, "ls", "--names", *pattern)).output.split()
        expect(trial.name in listed or not holder.is_working, "'ls' does not list the lock")
    expect(holder.is_working, "the holder's healthy job was ended")
    trial.broken_at = now() - TICK
    await trial.command(far, "break", "--yes", *(["--polite"] if cell.has("revocable") else []), trial.name)
    notice = cell.lease / 3 + trial.soon * (2 if cell.is_token else 1)
    expect(await trial.watch.until(lambda: not holder.is_working, now() + notice), "the holder missed the break")
    await exits(trial, holder, 79)
    effects.check_end(trial, holder, lost=True)


async def misuse(trial: Trial) -> None:
    case, url = MISUSES[trial.cell["misuse"]], trial.near.url
    url += ("&" if "?" in url else "?") + case.option if case.option else ""
    job = [] if case.words.startswith("lock") else [JOB, "-x"]
    argv = [str(trial.settings.holdfast), *case.words.split(), f"--store={url}", trial.name, *job]
    process = trial.spawn(argv, trial.near.env)
    process.tell("0")
    code = await process.result(trial.patience + 21)
    if "--at-least" in case.words:
        await trial.command(trial.near, "break", "--yes", trial.name)
    expect(code == case.code, f"'{case.words}' exited with {code}, not {case.code}: {process.errors.strip()}")
    expect("holdfast" in process.errors, f"'{case.words}' drew no message")
    expect(("job: " in process.errors) == (code == 0), f"'{case.words}' exited with {code}, which belies its job")


async def tell(trial: Trial) -> None:
    cell = trial.cell
    if cell.has("misuse"):
        return await misuse(trial)
    others = {"dead-holder": dead_holder, "dead-waiter": dead_waiter, "break": broken_lock}
    await others.get(cell["story"], renewed_job if cell.limit == math.inf else limited_job)(trial)
