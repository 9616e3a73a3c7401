# SPDX-License-Identifier: MIT
"""Tracks which caller holds what through a lock object."""

from collections.abc import Sequence
from typing import Any
from weakref import WeakSet

from ._caller import Block, Caller, is_registered, register
from ._connection import Connection, DefaultConnection
from ._loss import Watch
from ._native import Claim
from ._options import Spec, now_ms
from ._shared_list import SharedList

Address = tuple[Connection | DefaultConnection, Spec]
Target = tuple[Connection, Spec]

# The library counts max_hold from before its request, and takes 1 % off for the drift of the clocks.
_REPLY_MS = 2000
_AFTER_DRIFT = 0.99


class Grant:
    """One acquisition of a lock. It is `pinned` if acquire() made it, and not a with statement."""

    __slots__ = (
        "__weakref__",
        "callbacks",
        "claims",
        "depth",
        "home",
        "is_given_up",
        "is_part",
        "job",
        "joins",
        "loans",
        "logs_loss",
        "owner",
        "parts",
        "pinned",
        "section",
        "since_ms",
        "targets",
        "watches",
    )

    def __init__(self, owner: Caller, targets: Sequence[Target], claims: Sequence[Claim], pinned: bool) -> None:
        self.owner = owner
        self.targets = targets
        self.claims = claims
        self.pinned = pinned
        self.since_ms = 0  # when the caller got it
        self.depth = 1
        self.home: Grants | None = None  # the list that has it, until its release
        self.job: object = None  # of a reentrant or joined lock: the job of a thread pool that acquired it
        self.joins = 0  # how many of the levels end with a transaction
        self.loans = 0  # how many of those a helper of the owner has
        self.watches: list[Watch] = []
        self.callbacks: list[object] = []  # the on_lost functions of the watches
        self.parts: Sequence[Grant] = ()  # of `all`: the same claims, as the members' grants
        self.is_part = False
        self.is_given_up = False  # whether its owner has learnt of its loss, and so may never release it
        self.section: Any = None  # of a plain lock; see _plain
        self.logs_loss = True  # False if a transaction logs the loss instead, or if this program has broken the lock

    def is_held(self) -> bool:
        """False once the grant is detached, and in a forked child."""
        return self.claims[0].held

    def is_lost(self) -> bool:
        return any(claim.lost for claim in self.claims)

    def log_loss(self, error: Exception) -> None:
        """A program may let a fixed lease, a token or its max_hold run out on purpose."""
        may_run_out = any(spec.lease_ms or spec.kind == "token" or self._is_at_limit(spec) for _, spec in self.targets)
        connection = self.targets[0][0]
        if all(grant.logs_loss for grant in (self, *self.parts)) and not may_run_out and not connection.closed:
            connection.meter().log.warning("%s", error)

    def _is_at_limit(self, spec: Spec) -> bool:
        return 0 < spec.max_hold_ms * _AFTER_DRIFT <= now_ms() - self.since_ms + _REPLY_MS

    def sightings(self) -> int:
        """Return a number that rises each time the application learns of a loss from `lost`."""
        return sum(watch.event._sightings for grant in (self, *self.parts) for watch in grant.watches)


Level = tuple[Grant | None, int, Block[Grant] | None]  # what a call enters or leaves: grant, depth and block
Journal = list[Level]


class Grants(SharedList[Grant]):
    """The grants of a lock, oldest first."""

    def __init__(self) -> None:
        self.contenders: WeakSet[object] = WeakSet()  # the runners that have tried to acquire the lock

    def add(self, grant: Grant) -> None:
        grant.home, grant.since_ms = self, now_ms()
        self.append(grant)

    def held(self) -> list[Grant]:
        return [grant for grant in self.copy() if grant.is_held()]

    def owned_by(self, runner: object) -> Grant | None:
        for grant in reversed(self.copy()):
            if grant.owner.continues_in(runner) and grant.is_held():
                return grant
        return None

    def inherited(self) -> Grant | None:
        """The grant of the caller that started this task or thread."""
        for grant in reversed(self.copy()):
            if grant.owner.is_registered() and grant.is_held() and not is_registered(grant):
                return grant
        return None

    def sole(self, runner: object) -> Grant | None:
        """The grant for code that does not contend, or that was acquired for other code.

        With several grants, a stale holder might get its successor's.
        """
        held = self.held()
        if len(held) != 1 or is_registered(held[0]):
            return None
        owner = held[0].owner
        return held[0] if runner not in self.contenders or owner.pooled or owner.has_ended() else None

    def sole_for_onlooker(self, runner: object) -> Grant | None:
        return None if runner in self.contenders else self.sole(runner)

    def oldest(self) -> Grant | None:
        """The grant for a caller that has none: first a lost one, and last one that a with statement will release."""
        return min(self.held(), key=lambda grant: (not grant.is_lost(), not grant.pinned), default=None)

    def note_rival(self, runner: object) -> None:
        """Code that has found the lock busy or lost is no helper of its holders. Its context notes their grants."""
        for grant in self.copy():
            if not is_registered(grant) and not grant.owner.continues_in(runner):
                register(grant)
