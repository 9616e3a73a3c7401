# SPDX-License-Identifier: MIT
"""Steps that the stories and the checks of single options share."""

from cell import Cell
from client import Client
from process import now
from trial import Trial, expect


def rival_of(cell: Cell) -> Cell:
    """The options of a client that the holder excludes, and that waits for it."""
    changes = {"kind": "writer"} if cell["kind"] == "reader" else {}
    changes |= {"wait": "forever"} if cell["wait"] == "nonblock" else {}
    return cell.but(changes).without("at-least", "standby", "force")


async def starts(trial: Trial, client: Client) -> None:
    await trial.watch.until(lambda: client.has_started or client.is_gone, now() + trial.patience)
    expect(client.has_started, f"the {client.role} did not start its job; exit code {client.code}")


async def exits(trial: Trial, client: Client, *codes: int) -> None:
    await trial.watch.until(lambda: client.is_gone, now() + trial.patience + trial.cell.grace)
    expect(client.code in codes, f"the {client.role} exited with {client.code}, not {codes[0]}")
