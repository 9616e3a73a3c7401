# SPDX-License-Identifier: MIT
"""MySQL cannot prune by itself, so calls delete expired rows after their transaction, for the rows that they add."""

import os
from contextlib import suppress
from typing import Protocol

from ..take_over import Execute

BYTES_PER_ROW = 4096
_ROWS_PER_SWEEP = 64


class Debtor(Protocol):
    """A transaction, whose calls share one sweep."""

    owed_rows: int


def draw(rows: int) -> int:
    """Return the rows that a call must sweep for. Most small calls get 0, and the others make up for them."""
    return max(rows, _ROWS_PER_SWEEP) if rows and os.urandom(1)[0] % _ROWS_PER_SWEEP < rows else 0


async def pay(debtor: Debtor, execute: Execute) -> None:
    rows, debtor.owed_rows = debtor.owed_rows, 0
    with suppress(Exception):  # the call has its outcome already
        await execute(f"CALL holdfast_sweep_for({rows})")
