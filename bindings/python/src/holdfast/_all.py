# SPDX-License-Identifier: MIT
"""Several locks as one."""

from collections.abc import Sequence
from typing import Self

from ._caller import Block, Caller
from ._errors import InvalidArgument, Unsupported
from ._grants import Grant
from ._lock import Lock, OnLost
from ._lock_base import Scheduler


class MultiLock(Lock):
    """A lock that holds all of its members or none of them. `all()` makes one.

    It is lost if any member is lost, and its `transaction()` and `join()` guard every member. It cannot be downgraded
    or detached.

    Attributes:
        members: The tuple of its locks, in the order in which they were given.
    """

    def __init__(self, members: Sequence[Lock], wait_ms: int, on_lost: OnLost | None, lock_only: bool) -> None:
        if not members:
            raise InvalidArgument("all() needs at least one lock")
        if any(type(member) is not Lock or member._reentrant for member in members):
            raise Unsupported("a member of all() cannot be reentrant, attached, or an all() itself")
        targets = [member._targets[0] for member in members]
        if len({(connection.resolve(), spec.name) for connection, spec in targets}) < len(targets):
            raise InvalidArgument("a name is listed twice in all(), and would wait for itself")
        lock_only = lock_only or all(member._lock_only for member in members)
        super().__init__(targets, wait_ms, on_lost, reentrant=False, lock_only=lock_only)
        self.members = tuple(members)

    def __reduce__(self) -> tuple[object, ...]:
        return MultiLock, (self.members, self._wait_ms, self._on_lost, self._lock_only)

    @property
    def fence(self) -> int:
        """Raises Unsupported, because each member has its own fence. Read `lock.members[0].fence` instead."""
        raise Unsupported("all() has one fence per member; read lock.members[i].fence")

    @property
    def stamp(self) -> str:
        """Raises Unsupported, because each member has its own stamp. Read `lock.members[0].stamp` instead."""
        raise Unsupported("all() has one stamp per member; use lock.members[i]")

    def _follows_writes(self, index: int) -> bool:
        return not (self._lock_only or self.members[index]._lock_only)

    def _note_contender(self, caller: Caller) -> None:
        super()._note_contender(caller)
        for member in self.members:
            member._note_contender(caller)

    def _bind(self, grant: Grant) -> Self:
        bound = super()._bind(grant)
        bound.members = tuple(member._bind(part) for member, part in zip(self.members, grant.parts))
        return bound

    def _add(self, grant: Grant, block: Block[Grant] | None, schedule: Scheduler) -> None:
        grant.parts = [
            Grant(grant.owner, [target], [claim], grant.pinned) for target, claim in zip(grant.targets, grant.claims)
        ]
        for member, part in zip(self.members, grant.parts):
            part.is_part = True
            member._add(part, None, schedule)
        super()._add(grant, block, schedule)

    def _remove(self, grant: Grant) -> bool:
        for member, part in zip(self.members, grant.parts):
            member._remove(part)
        return super()._remove(grant)
