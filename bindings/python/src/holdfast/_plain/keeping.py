# SPDX-License-Identifier: MIT
"""A claim, and the transactions that keep it."""

from typing import Any

from .. import _share
from .._caller import Caller
from .._connection import Connection
from .._grants import Target
from .._native import Claim
from .._options import decode_name
from . import leases

kept: dict[tuple[Connection, bytes], Keeping] = {}  # by store and name: those that a transaction has written under


class Keeping:
    """It passes to each further grant by which the same caller takes the claim again."""

    __slots__ = ("__weakref__", "claim", "is_released", "owner", "shares", "target", "users")

    def __init__(self, target: Target, claim: Claim, owner: Caller) -> None:
        self.target, self.claim, self.owner = target, _share.origin(claim), owner
        self.is_released = False  # by the program
        self.users: set[Any] = set()  # until that release: the transactions that have run under it
        self.shares: dict[Any, Claim] = {}  # by the transaction that has written

    @property
    def name(self) -> str:
        return decode_name(self.target[1].name)

    @property
    def _key(self) -> tuple[Connection, bytes]:
        return self.target[0], self.target[1].name

    @property
    def is_held(self) -> bool:
        return self.claim.held and not self.claim.lost

    def keep_for(self, transaction: object) -> None:
        with self.target[0].mutex():
            if transaction not in self.shares and not self.is_released:
                share = self.shares[transaction] = _share.prepare(self.claim)
                _share.begin(share)
                kept[self._key] = self

    def note_release(self) -> None:
        with self.target[0].mutex():
            self.is_released = True
            if self.shares and self.target[1].lease_ms:
                leases.start(self.claim, self.target[1].lease_ms)
            else:
                leases.stop(self.claim)

    def let_go(self, transaction: object) -> None:
        """Call this before the release of the transaction's share."""
        with self.target[0].mutex():
            self.shares.pop(transaction, None)
            if not self.shares and self.is_released:
                leases.stop(self.claim)
            if not self.shares and kept.get(self._key) is self:
                del kept[self._key]

    def covers(self, wanted: Target) -> bool:
        kinds = self.target[1].kind, wanted[1].kind
        return kinds[0] == kinds[1] or kinds == ("writer", "reader")

    def note_block(self, has_fixed_lease: bool) -> None:
        self.is_released = False
        if has_fixed_lease:
            leases.stop(self.claim)
