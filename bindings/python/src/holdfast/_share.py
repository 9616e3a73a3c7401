# SPDX-License-Identifier: MIT
"""Lets several grants use one claim, as nested readers do. The last of them releases it."""

import threading
from typing import Any, NoReturn, cast
from weakref import WeakValueDictionary

from ._errors import Unsupported
from ._native import Claim


class _Users:
    """The ids of a claim and of its shares, for as long as their grants last."""

    def __init__(self, claim: Claim) -> None:
        self.claim = claim
        self.ids = {id(claim)}
        self.mutex = threading.RLock()


_users_by_id: WeakValueDictionary[int, _Users] = WeakValueDictionary()


class _Share:
    """Stands for the claim in a further grant."""

    def __init__(self, users: _Users) -> None:
        self.users = users

    def __getattr__(self, name: str) -> Any:
        return getattr(self.users.claim, name)

    @property
    def held(self) -> bool:
        return id(self) in self.users.ids and self.users.claim.held

    def detach(self, lease_ms: int) -> NoReturn:
        raise Unsupported("a lock that shares the grant of an outer reader or of a transaction cannot be detached")


def prepare(claim: Claim) -> Claim:
    """Return a share that is not held before begin(). Calls for one claim must not overlap."""
    return cast(Claim, _Share(_users_of(claim) or _users_by_id.setdefault(id(claim), _Users(claim))))


def begin(share: Claim) -> None:
    """Store the share first, or an interruption would leave its claim held for ever."""
    users = cast(_Share, share).users
    with users.mutex:
        users.ids.add(id(share))


def origin(claim: Claim) -> Claim:
    return claim.users.claim if isinstance(claim, _Share) else claim


def is_shared(claim: Claim) -> bool:
    return _users_of(claim) is not None


def leave(claim: Claim) -> Claim | None:
    """Give up a claim or a share, and return the claim to release, unless others still use it. May be repeated."""
    users = _users_of(claim)
    if users is None:
        return claim
    with users.mutex:
        if users.ids == {id(claim)}:
            return users.claim
        users.ids.discard(id(claim))
    return None


def _users_of(claim: object) -> _Users | None:
    return claim.users if isinstance(claim, _Share) else _users_by_id.get(id(claim))
