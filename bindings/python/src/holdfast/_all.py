# SPDX-License-Identifier: MIT
"""Several locks as one."""

from __future__ import annotations

from collections.abc import Sequence

from ._errors import InvalidArgument, Unsupported
from ._grants import Grant
from ._lock import Lock, OnLost, Scheduler


class MultiLock(Lock):
    """Holds all of its `members` or none. Each member has its own fence."""

    def __init__(self, members: Sequence[Lock], wait_ms: int, on_lost: OnLost | None) -> None:
        if not members:
            raise InvalidArgument("all() needs at least one lock")
        if any(type(member) is not Lock or member._reentrant for member in members):
            raise Unsupported("a member of all() cannot be reentrant, attached, or an all() itself")
        targets = [member._targets[0] for member in members]
        if len({(connection, spec.name) for connection, spec in targets}) < len(targets):
            raise InvalidArgument("a name is listed twice in all(), and would wait for itself")
        super().__init__(targets, wait_ms, on_lost, reentrant=False)
        self.members = tuple(members)

    def __reduce__(self) -> tuple[object, ...]:
        return MultiLock, (self.members, self._wait_ms, self._on_lost)

    @property
    def fence(self) -> int:
        raise Unsupported("all() has one fence per member; read lock.members[i].fence")

    def _add(self, grant: Grant, pin: bool, schedule: Scheduler) -> None:
        grant.parts = [Grant(grant.owner, [claim]) for claim in grant.claims]
        for member, part in zip(self.members, grant.parts):
            member._add(part, False, schedule)
        super()._add(grant, pin, schedule)

    def _remove(self, grant: Grant) -> bool:
        for member, part in zip(self.members, grant.parts):
            member._remove(part)
        return super()._remove(grant)
