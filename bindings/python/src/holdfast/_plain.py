# SPDX-License-Identifier: MIT
"""Keeps a plain lock until the commit of the writes under it, in Django and SQLAlchemy.

A transaction that writes under the lock gets a share of its claims, so the release has no effect on the store before
that transaction has ended. A lock under which nothing is written is released at once.
"""

import sys
import threading
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from functools import cache
from typing import Any, NoReturn
from weakref import WeakSet

from . import _claims, _share
from ._caller import registered, runner
from ._errors import Busy, Deadlock, Error, LockLost, TransactionError
from ._grants import Grant, Target
from ._guards.frameworks import open_transactions as transactions
from ._guards.frameworks import sqlalchemy_events
from ._guards.sql.statements import is_query, is_write
from ._guards.state.joins import Joins
from ._native import Claim
from ._options import FOREVER, Deadline, decode_name

_EXCLUSIVE = ("mutex", "writer")
_PATIENCE_MS = 60_000  # of a wait without a timeout that a kept lock may have made endless

_watched: WeakSet[Grant] = WeakSet()  # while it is empty, a statement costs almost nothing
_kept: set[Use] = set()  # those whose transactions have a lock that the program has released


class Use:
    """The statements of one transaction under one claim."""

    def __init__(self, grant: Grant, index: int, joins: Joins, kind: type[transactions.Kind]) -> None:
        self.stamps: dict[object, str] = {}  # it guards nothing
        self.grant, self._index = grant, index
        self.target, self.claim = grant.targets[index], _share.origin(grant.claims[index])
        self.share: Claim | None = None
        self._kind, self._connection, self._thread = kind, joins.connection, threading.get_ident()
        self.is_outdated = False  # whether the transaction's snapshot is older than the claim
        self._has_read = self._is_kept = False

    @property
    def name(self) -> str:
        return decode_name(self.target[1].name)

    def note(self, sql: object) -> None:
        if is_write(sql) and self._kind.will_commit(self._connection()):
            if self.is_outdated and self._has_read and not self.grant.joins:
                _refuse_old_snapshot(self.name)
            self._keep()
        elif self.is_outdated and self.grant.home is not None and is_query(sql):
            self._has_read = True

    def _keep(self) -> None:
        if self.share is None and self.grant.home is not None:
            with self.target[0].mutex():
                self.share = _share.share(self.claim)

    def note_release(self) -> None:
        """A session may not have flushed yet what was changed under the lock."""
        self.target = self.grant.targets[self._index]  # it may have been downgraded
        connection = self._connection() if self._thread == threading.get_ident() else None
        if transactions.has_changes(connection) and self._kind.will_commit(connection):
            self._keep()
        if self.share is not None and self.claim.held and not self.claim.lost:
            self._is_kept = True
            _kept.add(self)

    def check_commit(self) -> None:
        if self._is_kept and self.claim.lost:
            raise LockLost(f"the lock {self.name!r} was lost before the commit of its writes, so they are rolled back")

    async def release(self, awaited: bool) -> None:
        _kept.discard(self)
        if self.grant.uses:
            self.grant.uses.discard(self)
        shares = [] if self.share is None else [self.share]
        try:
            await _claims.release_async(shares) if awaited else _claims.release(shares)
        except Error as error:
            if self._is_kept:  # otherwise the program's own release reports it
                self.target[0].meter().log.warning("at the end of a transaction: %s", error)


def _refuse_old_snapshot(name: str) -> NoReturn:
    raise TransactionError(
        f"this write may rest on old data: the transaction has read under the lock {name!r}, but from a snapshot that "
        "is older than that lock; commit before you take the lock, or use lock.transaction(db)"
    )


# The lock's side


def watch(grant: Grant, follows_writes: Callable[[int], bool]) -> None:
    if (
        grant.uses is None
        and any(map(follows_writes, range(len(grant.targets))))
        and (_watch_django() | _watch_sqlalchemy())
    ):
        grant.uses, grant.owner.plain_grant = set(), grant
        _watched.add(grant)


def note_release(grant: Grant) -> None:
    """Call this while the grant still has its home."""
    if grant.uses is not None:
        grant.owner.plain_grant = None
        _watched.discard(grant)
        for use in list(grant.uses):
            use.note_release()


def has_open_writes(grant: Grant) -> bool:
    return any(use.share is not None for use in list(grant.uses or ())) or any(
        use.grant is grant for use in list(_kept)
    )


def take_kept(grant: Grant) -> None:
    """Give a new grant the claims that the caller's own transaction has kept. It would otherwise wait for itself."""
    for use in list(_kept):
        for index, target in enumerate(grant.targets):
            is_wanted = _covers(use.target, target) and not grant.claims[index].held and not use.claim.lost
            if is_wanted and use.grant.home is None and use.grant.owner.continues_in(runner()):
                _take(use, grant, index)


def _take(use: Use, grant: Grant, index: int) -> None:
    with use.target[0].mutex():
        share = _share.share(use.claim)
    if use not in _kept:  # another thread is releasing it, and may not have seen the share
        return _claims.undo([share])
    grant.claims = [*grant.claims[:index], share, *grant.claims[index + 1 :]]
    for other in list(_kept):
        if other.claim is use.claim:
            other.grant = grant


def _covers(kept: Target, wanted: Target) -> bool:
    is_enough = kept[1].kind == wanted[1].kind or (kept[1].kind, wanted[1].kind) == ("writer", "reader")
    return is_enough and kept[0] is wanted[0] and kept[1].name == wanted[1].name


@contextmanager
def limiting(targets: Sequence[Target], wait_ms: int) -> Iterator[Deadline]:
    """Yield the end of the wait. Two transactions that keep each other's locks must not wait for ever."""
    names = {spec.name for _, spec in targets}
    kept = [use for use in list(_kept) if use.target[1].name in names or use.grant.owner.continues_in(runner())]
    if wait_ms != FOREVER or not kept:
        yield Deadline(wait_ms)
        return
    try:
        yield Deadline(_PATIENCE_MS)
    except Busy as busy:
        raise Deadlock(
            f"{busy}. This wait may never end, because an open transaction keeps the lock {kept[0].name!r} for its "
            "writes; commit inside that lock's block, or take all locks at once with all()"
        ) from None


def any_kept() -> bool:
    return bool(_kept)


# The transaction's side


def note_statement(connection: Any, sql: object, kind: type[transactions.Kind]) -> None:
    callers = registered() if _watched else ()
    grants = [grant for caller in callers if (grant := getattr(caller, "plain_grant", None))]
    joins = Joins.of(connection)
    for grant in grants if grants and kind.is_open(connection) else ():
        for index, (_, spec) in enumerate(grant.targets):
            if spec.kind in _EXCLUSIVE and grant.claims[index].held:
                joins = _add_use(grant, index, connection, kind) or joins
    for use in _uses_of(joins):
        use.note(sql)


def _uses_of(joins: Joins | None) -> list[Use]:
    return [hold for hold in joins.holds if isinstance(hold, Use)] if joins else []


def _add_use(grant: Grant, index: int, connection: Any, kind: type[transactions.Kind]) -> Joins | None:
    claim = _share.origin(grant.claims[index])
    if any(use.claim is claim for use in _uses_of(Joins.of(connection))):
        return None
    joins = kind.watch_end(connection)
    use = Use(grant, index, joins, kind)
    joins.holds.append(use)
    joins.before_commit.append(use.check_commit)
    if grant.uses is not None:
        grant.uses.add(use)
    use.is_outdated = kind.keeps_old_snapshot(connection)  # this may send a statement, which comes here again
    return joins


def _watch_django() -> bool:
    """Watch this thread's connections, and all that are opened later."""
    if "django.db" not in sys.modules or not transactions.has_django():
        return False
    from django.db import connections

    _watch_new_connections()
    for connection in connections.all(initialized_only=True):
        _watch_connection(connection)
    return True


@cache
def _watch_new_connections() -> None:
    from django.db.backends.signals import connection_created

    connection_created.connect(_watch_connection)


def _watch_connection(connection: Any, **_: object) -> None:
    if _around_statement not in connection.execute_wrappers:
        connection.execute_wrappers.insert(0, _around_statement)  # the end of an execute_wrapper() removes the last one


def _around_statement(
    execute: Callable[..., object], sql: object, parameters: object, many: bool, context: Any
) -> object:
    note_statement(context["connection"], sql, transactions.OfDjango)
    return execute(sql, parameters, many, context)


def _watch_sqlalchemy() -> bool:
    if is_imported := "sqlalchemy" in sys.modules:
        sqlalchemy_events.listen_to_engines()
    return is_imported


sqlalchemy_events.observers.append(
    lambda connection, sql, _: note_statement(connection, sql, transactions.OfSQLAlchemy)
)
