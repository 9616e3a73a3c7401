# SPDX-License-Identifier: MIT
"""Keeps a plain lock until the commit of the writes under it, in Django and SQLAlchemy.

A transaction that writes under the lock gets a share of its claim, so the release has no effect on the store before
that transaction has ended. A lock under which nothing is written is released at once.

    sections.py      follows a lock from its acquire to its release; start here
    waits.py         ends a wait that a kept lock may have made endless
    statements.py    hears the statements of the frameworks
    transactions.py  what an open transaction has done, and which callers may own it
    keeping.py       a claim, and the transactions that keep it
    leases.py        renews a fixed lease while its lock waits for a commit
"""

from .sections import has_open_writes, note_release, take_kept, watch
from .statements import has_frameworks, note_lock
from .waits import Wait

__all__ = ["Wait", "has_frameworks", "has_open_writes", "note_lock", "note_release", "take_kept", "watch"]
