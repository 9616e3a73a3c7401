# SPDX-License-Identifier: MIT
"""Follows a plain lock from its acquire to its release."""

import sys
from collections.abc import Callable

from .._caller import runner
from .._grants import Grant
from .._native import Claim
from . import keeping, transactions
from .keeping import Keeping
from .statements import watch_django
from .transactions import Transaction

_EXCLUSIVE = ("mutex", "writer")


class Section:
    """What a grant knows of transactions."""

    __slots__ = ("changes", "keepings")

    def __init__(self) -> None:
        self.keepings: dict[int, Keeping] = {}  # by the index of the target
        self.changes: dict[Transaction, object] = {}  # those that were waiting for a flush before the lock


def _section_of(grant: Grant) -> Section:
    section: Section = grant.section or Section()
    grant.section = section
    return section


def take_kept(grant: Grant) -> list[tuple[Claim, int]]:
    """Give a new grant the claims that the caller's own transaction has kept. It would otherwise wait for itself.

    Return those that the caller must renew, each with its new lease.
    """
    renewals = []
    for index, target in enumerate(grant.targets) if keeping.kept else ():
        kept, lease_ms = keeping.kept.get((target[0], target[1].name)), target[1].lease_ms
        if kept and kept.covers(target) and kept.owner.continues_in(runner()) and (share := kept.take(lease_ms)):
            grant.claims = [*grant.claims[:index], share, *grant.claims[index + 1 :]]
            _section_of(grant).keepings[index] = kept
            if lease_ms and kept.target[1].lease_ms:
                renewals.append((kept.claim, lease_ms))
    return renewals


def watch(grant: Grant, follows_writes: Callable[[int], bool]) -> None:
    indexes = [i for i, (_, spec) in enumerate(grant.targets) if spec.kind in _EXCLUSIVE and follows_writes(i)]
    if not indexes or grant.owner.plain_locks or not (watch_django() or "sqlalchemy" in sys.modules):
        return
    section = _section_of(grant)
    section.changes = {each: each.changes() for each in transactions.of_this_context()}
    for index in indexes:
        if index not in section.keepings:
            section.keepings[index] = Keeping(grant.targets[index], grant.claims[index], grant.owner)
    grant.owner.plain_locks = [section.keepings[index] for index in indexes]


def note_release(grant: Grant) -> None:
    """After an interruption, a second call finishes this."""
    if not (section := grant.section):
        return
    for each in grant.owner.plain_locks:
        for transaction in _users_of(each):
            transaction.note_release(each, section.changes.get(transaction))
        each.users.clear()
    grant.owner.plain_locks = ()
    for each in section.keepings.values():
        each.note_release()
    grant.section = None


def has_open_writes(grant: Grant) -> bool:
    section = grant.section or Section()
    return any(
        each.shares or any(user.has_changed(section.changes.get(user)) for user in _users_of(each))
        for each in section.keepings.values()
    )


def _users_of(lock: Keeping) -> set[Transaction]:
    """A session may change an object without a statement."""
    return {*lock.users, *transactions.of_this_context()}
