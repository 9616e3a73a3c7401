# SPDX-License-Identifier: MIT
"""Follows a plain lock from its acquire to its release."""

from collections.abc import Callable

from .. import _share
from .._caller import runner
from .._grants import Grant
from .._native import Claim
from . import keeping, transactions
from .keeping import Keeping
from .statements import has_frameworks, holders, watch_frameworks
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
        if not (kept and kept.covers(target) and kept.owner.continues_in(runner())):
            continue
        if _take(kept, grant, index) and lease_ms and kept.target[1].lease_ms:
            renewals.append((kept.claim, lease_ms))
    return renewals


def _take(kept: Keeping, grant: Grant, index: int) -> bool:
    """The grant gets the share before that counts, so the undoing of an interrupted acquire finds it."""
    with kept.target[0].mutex():
        if not (kept.shares and kept.is_released and kept.is_held):
            return False
        share = _share.prepare(kept.claim)
        grant.claims = [*grant.claims[:index], share, *grant.claims[index + 1 :]]
        _section_of(grant).keepings[index] = kept
        _share.begin(share)
        kept.note_block(has_fixed_lease=bool(grant.targets[index][1].lease_ms))
    return True


def watch(grant: Grant, follows_writes: Callable[[int], bool]) -> None:
    if grant.owner.plain_locks or not has_frameworks():
        return
    indexes = [i for i, (_, spec) in enumerate(grant.targets) if spec.kind in _EXCLUSIVE and follows_writes(i)]
    if not (indexes and watch_frameworks()):
        return
    section = _section_of(grant)
    section.changes = {each: each.changes() for each in transactions.of_this_context()}
    for index in indexes:
        if index not in section.keepings:
            section.keepings[index] = Keeping(grant.targets[index], grant.claims[index], grant.owner)
    holders.add(grant.owner)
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
    holders.discard(grant.owner)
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
