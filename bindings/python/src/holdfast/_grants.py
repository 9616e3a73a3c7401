# SPDX-License-Identifier: MIT
"""Tracks which thread or task holds what through a lock object.

Signal handlers and forked children may use a lock at any moment. So there is no mutex here, and each change is one
atomic operation on a list.
"""

from __future__ import annotations

from collections.abc import Sequence

from ._loss import Watch
from ._native import Claim


class Grant:
    """One acquisition of a lock."""

    __slots__ = ("claims", "depth", "owner", "parts", "watches")

    def __init__(self, owner: object, claims: Sequence[Claim]) -> None:
        self.owner = owner
        self.claims = claims
        self.depth = 1
        self.watches: list[Watch] = []
        self.parts: Sequence[Grant] = ()  # of `all`: the same claims, as the members' grants

    def is_held(self) -> bool:
        """False once the grant is detached, and in a forked child."""
        return self.claims[0].held

    def is_lost(self) -> bool:
        return any(claim.lost for claim in self.claims)


class Grants(list[Grant]):
    """The grants of a lock, oldest first."""

    def latest_of(self, owner: object) -> Grant | None:
        for grant in self[::-1]:
            if grant.owner is owner:
                return grant
        return None

    def held_by(self, owner: object) -> Grant | None:
        grant = self.latest_of(owner)
        return grant if grant and grant.is_held() else None

    def oldest(self) -> Grant | None:
        """The grant for a caller that has none. A helper of a stale holder must not see its successor's fence."""
        return next((grant for grant in self[:] if grant.is_held()), None)

    def discard(self, grant: Grant) -> bool:
        try:
            self.remove(grant)
        except ValueError:
            return False
        return True
