# SPDX-License-Identifier: MIT
"""Checks that single options have their effect, at the points of a story where it shows."""

import datetime
import json

from cell import Cell
from client import Client
from factors import LAST_YEAR, REDIS
from steps import exits, rival_of
from trial import NOON_HOURS, Trial, expect

EPOCH = 10**16


def busy_code(cell: Cell) -> int:
    return 9 if cell.has("code") else 75


def has_order(cell: Cell) -> bool:
    """An outage may cost a waiter its place, and the waiters of `once` do not run."""
    return cell.has("fair") and cell["story"] == "healthy" and cell["command"] != "once"


def fence_of(client: Client) -> int:
    return int(client.given["fence"] or 0)


def has_fence(cell: Cell) -> bool:
    printed = cell.has("print-fence") or not cell.is_token
    return printed and cell["kind"] in ("mutex", "writer") and (cell.store != "redlock" or cell.has("fence"))


def check_grant(trial: Trial, cell: Cell, holder: Client) -> None:
    """What the job is told, and how the client has reached the store."""
    if has_fence(cell):
        fence = fence_of(holder)
        expect(fence > 0 and fence // EPOCH == cell.has("epoch"), f"the fence {fence} is not of the URL's epoch")
        expect(cell["fence"] != "redisson" or fence % EPOCH < 100, f"fence=redisson began with {fence}")
    if cell["kind"] == "permits" and not cell.is_token:
        expect(holder.given["permit"] == "0,1", f"HOLDFAST_PERMIT is '{holder.given['permit']}'")
    if cell.has("every"):
        hours = NOON_HOURS - (18 if cell["every"] == "shifted" else 0)
        day = (datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(hours=hours)).date()
        label = LAST_YEAR if cell["every"] == "named" else str(day)
        expect(holder.given["period"] == label, f"HOLDFAST_PERIOD is '{holder.given['period']}', not {label}")
    if cell.has("probe") and holder.is_working:
        expect((trial.folder / "probe-0").read_text().split() == ["running"], "the probe file does not say 'running'")
    if cell["term"] == "fixed" and not (cell.session and cell["on-loss"] == "ignore"):  # else it is the session's end
        deadline = float(holder.given["deadline"] or 0)
        follows = holder.launched + 0.98 * cell.lease - 0.05 <= deadline <= holder.first("start") + cell.lease + 0.02
        expect(follows, f"HOLDFAST_DEADLINE is {deadline - holder.launched:.2f} s after the launch")
    if cell.store in REDIS:  # a client that went to an announced address would have no delay
        sent = trial.holders.link.sent
        expect(f"{'app:' * cell.has('prefix')}{trial.name}".encode() in sent, "the lock's key did not pass the link")
        expect(not cell.has("client-name") or b"\r\nmatrix\r\n" in sent, "client-name= was not sent")
        expect(not cell.has("replicas") or b"WAIT" in sent, "replicas= sent no WAIT")
        expect(not cell.has("db") or b"SELECT" in sent, "db= sent no SELECT")
    if cell.store == "sqlite":
        mode = (trial.folder / "locks.db").stat().st_mode & 0o777
        expect(mode == (0o600 if cell["mode"] == "private" else 0o660), f"the database has mode {mode:o}")


async def check_sharing(trial: Trial) -> None:
    """A second reader gets in, and so does a claim for the last permit."""
    cell = rival_of(trial.cell).without("kind", "supersede").but({"wait": "nonblock"})
    flag = {"reader": "--shared", "permits": "--permits=3"}.get(trial.cell["kind"])
    if flag:
        sharer = trial.client("sharer", cell, trial.rivals, flag, mode="-s" if flag == "--shared" else "-u")
        sharer.finish(0)
        await exits(trial, sharer, 0)


async def check_busy(trial: Trial, holder: Client) -> None:
    """A caller that cannot wait gives up. With --queue it would wait, but the waiter has the only place."""
    cell = trial.cell
    flags = [] if cell.has("queue") else ["--wait=1s" if cell["wait"] == "bounded" else "--nonblock"]
    caller = trial.client("caller", rival_of(cell).without("wait", "supersede"), trial.rivals, *flags)
    caller.finish(1)
    await exits(trial, caller, busy_code(cell))
    messages = [line for line in caller.messages.splitlines() if "warning" not in line]
    expect(bool(messages) != (cell["talk"] == "quiet"), "the message of a busy lock does not follow --quiet")
    if cell.has("note") and holder.is_working:
        notes = [claim["note"] for claim in (await trial.show())["claims"] if claim["state"] == "held"]
        expect("matrix" in notes, f"'show' has the notes {notes}")


def check_fences(trial: Trial, earlier: Client, later: Client) -> None:
    expect(not has_fence(trial.cell) or fence_of(later) > fence_of(earlier), "the fence did not rise")


async def check_done(trial: Trial, waiter: Client, since: float) -> None:
    """The holder of `once` has succeeded."""
    cell = trial.cell.without("force")
    expect(
        await trial.watch.until(lambda: waiter.is_gone, since + 2 * trial.soon), "the waiter was late after the mark"
    )
    expect(not waiter.has_started, "the waiter repeated the work")
    await exits(trial, waiter, 0)
    output = waiter.processes[0].output
    expect(output == ("result\n" if cell.has("result") else ""), f"the waiter printed {output!r}")
    needs_record = cell.store in (*REDIS, "zookeeper", "kubernetes")  # which a job that was only made up lacks
    pattern = trial.name + "*" * (needs_record and cell["every"] == "named")
    (mark,) = json.loads((await trial.command(trial.near, "ls", "--json", "--timeout=20s", pattern)).output)["marks"]
    expect(bool(mark["result_bytes"]) == cell.has("result"), f"the result has {mark['result_bytes']} bytes")
    if cell.has("keep") and not cell.has("every"):
        expect(15 * 60_000 < mark["left_ms"] < 22 * 60_000, f"the mark lasts {mark['left_ms']} ms, with --keep 20m")
    if cell.has("request"):
        await exits(trial, trial.client("stranger", cell.without("request"), trial.rivals, "--request-text=other"), 65)
    if trial.cell.has("force"):
        forced = trial.client("forced caller", trial.cell, trial.rivals)
        forced.finish(0)
        await exits(trial, forced, 0)
        expect(forced.has_started, "--force did not repeat the work")
    if cell.has("tries"):
        for code in 1, 80:
            one = trial.client("try", cell.without("tries"), trial.rivals, "--tries=1", name=f"{trial.name}-failing")
            one.finish(1)
            await exits(trial, one, code)


def check_end(trial: Trial, holder: Client, lost: bool) -> None:
    cell = trial.cell
    if cell.has("on-end"):
        runs = len(holder.events["lost=0"]) + len(holder.events["lost=1"])
        expect(holder.events[f"lost={lost:d}"], f"--on-end did not run with HOLDFAST_LOST={lost:d}")
        expect(runs == len(holder.events["start"]), f"--on-end ran {runs} times")
    expect(not cell.has("metrics") or any(trial.folder.glob("*.prom")), "--metrics-dir has no file")
    expect(cell["talk"] != "verbose" or "acquired" in holder.messages, "--verbose did not report the acquire")
