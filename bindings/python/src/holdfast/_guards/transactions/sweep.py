# SPDX-License-Identifier: MIT
"""MySQL cannot prune by itself, so a few calls delete some expired rows after their transaction."""

import os
from contextlib import suppress

from ..take_over import Execute

_ONE_IN = 64


def is_due() -> bool:
    return os.urandom(1)[0] % _ONE_IN == 0


async def through(execute: Execute) -> None:
    with suppress(Exception):  # the call has its outcome already
        await execute("CALL holdfast_sweep()")
