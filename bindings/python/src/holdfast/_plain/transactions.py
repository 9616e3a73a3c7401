# SPDX-License-Identifier: MIT
"""What an open transaction of Django or SQLAlchemy has done, and which callers may own it."""

import threading
from collections.abc import Callable, Iterable
from contextvars import ContextVar
from typing import Any, NoReturn
from weakref import WeakKeyDictionary, WeakSet, ref

from .. import _claims
from .._caller import Caller, has_ended, runner
from .._errors import Error, LockLost, TransactionError
from .._guards.frameworks.old_reads import Read
from .._guards.frameworks.open_transactions import Kind
from .._guards.sql.statements import is_query, is_write, may_block
from .._native import Claim
from .._options import now_ms
from .keeping import Keeping

_ATTRIBUTE = "_holdfast_transaction"

_visits: ContextVar[tuple[_Visit, ...]] = ContextVar("holdfast.transactions", default=())
blocking: WeakSet[Transaction] = WeakSet()  # those that may have written or locked. Some have ended


class _Visit:
    """Only contexts refer to it, so it dies with the code that has used the transaction."""

    __slots__ = ("__weakref__", "runner", "transaction")

    def __init__(self, transaction: Transaction) -> None:
        self.transaction, self.runner = ref(transaction), runner()


def of_this_context() -> list[Transaction]:
    """Return the open transactions that this code has used, or the code that has started it."""
    return [each for visit in _visits.get() if (each := visit.transaction()) and each.is_open()]


class Transaction:
    """Once a plain lock has seen it, it is one of the holds that end with it."""

    used_ms = 0  # the time of its last statement, or of the last release of a lock that it keeps
    _is_hold = False
    _poll: tuple[object, int] = None, 0  # what it was last refused, and since when
    _refusal: Exception | None = None  # after which the server may have rolled back

    def __init__(self, connection: Any, kind: type[Kind]) -> None:
        self.stamps: dict[object, str] = {}  # it guards nothing
        self.is_open: Callable[[], bool] = kind.watch_open(connection)
        self._kind, self._connection, self._thread = kind, ref(connection), threading.get_ident()
        self._visits: list[ref[_Visit]] = []
        self._under: set[Keeping] = set()  # the locks that it has run under, until their release
        self._written: set[Keeping] = set()  # those that it has written under
        self._shares: list[Claim] = []  # of those, while it releases them
        self._owed: set[Keeping] = set()  # those that the program has released in time
        self._owners: list[Caller] = []
        self._is_older: WeakKeyDictionary[Keeping, bool] | None = None  # whether its snapshot is older than a lock
        self._reads: dict[Keeping, list[Read]] = {}  # from such a snapshot, since the last write
        setattr(connection, _ATTRIBUTE, self)

    @staticmethod
    def of(connection: object) -> Transaction | None:
        transaction: Transaction | None = vars(connection).get(_ATTRIBUTE)
        return transaction if transaction and transaction.is_open() else None

    # Its callers

    def visit(self) -> None:
        visits, self.used_ms = _visits.get(), now_ms()
        if not any(visit.transaction() is self for visit in visits):
            visit = _Visit(self)
            self._visits = [*(each for each in self._visits if each()), ref(visit)]
            _visits.set((*(each for each in visits if (other := each.transaction()) and other.is_open()), visit))

    def is_handed_on(self) -> bool:
        """Return whether all code that has used it has ended, as a dependency does. Any caller may then own it."""
        return all((visit := each()) is None or has_ended(visit.runner) for each in self._visits)

    def owner_like(self, caller: Caller) -> Caller:
        """One caller stands for all of its kept locks, since each would stay in its context, and slow its next lock."""
        current = runner()
        if not caller.continues_in(current):
            return caller
        self._owners = [owner for owner in self._owners if owner.continues_in(current)] or [caller]
        return self._owners[0]

    def note_poll(self, names: object, began_ms: int) -> int:
        """Return for how long the caller had done nothing but try these names in vain, before this try began."""
        if self._poll[0] != (names, self.used_ms):
            self._poll = (names, self.used_ms), began_ms
        return began_ms - self._poll[1]

    # Its statements

    def note_blocking(self) -> None:
        if self not in blocking and self._kind.will_commit(self._connection()):
            blocking.add(self)

    def note(self, sql: Any, parameters: object, held: Iterable[Keeping]) -> None:
        self.visit()
        for keeping in held:
            if keeping not in self._under:
                self._enter(keeping)
        if self not in blocking and may_block(sql):
            self.note_blocking()
        if not (self._under or self._reads):
            return
        if is_write(sql) and self._kind.will_commit(self._connection()):
            self._check_reads()
            for keeping in list(self._under):
                self._keep(keeping)
        elif self._is_older and is_query(sql):
            for keeping in filter(self._is_older.get, list(self._under)):
                self._reads.setdefault(keeping, []).append((sql, parameters))

    def _enter(self, keeping: Keeping) -> None:
        self._hold()
        self._under.add(keeping)
        keeping.users.add(self)
        if self._is_older is None:
            self._is_older = WeakKeyDictionary()
        if keeping not in self._is_older:
            self._is_older[keeping] = False  # the next call may send a statement, which comes here again
            self._is_older[keeping] = self._kind.keeps_old_snapshot(self._connection())

    def _hold(self) -> None:
        if not self._is_hold:
            joins, self._is_hold = self._kind.watch_end(self._connection()), True
            joins.holds.append(self)
            joins.before_commit.append(self._check_commit)

    def _keep(self, keeping: Keeping) -> None:
        if self not in keeping.shares:
            self._written.add(keeping)
            keeping.keep_for(self)

    def _check_reads(self) -> None:
        """A lock that the transaction has also joined has had its snapshot checked by its guard."""
        for keeping, reads in list(self._reads.items()):
            try:
                is_current = self._has_joined(keeping) or self._kind.are_current(self._connection(), reads)
            except Exception as error:
                self._refusal = error
                self._refuse_old_reads(keeping, error)
            if not is_current:
                self._refuse_old_reads(keeping, None)
            del self._reads[keeping]

    def _refuse_old_reads(self, keeping: Keeping, cause: Exception | None) -> NoReturn:
        raise TransactionError(
            f"this write may rest on old data: the transaction has read under the lock {keeping.name!r}, but from a "
            "snapshot that is older than that lock; commit before you take the lock, or use lock.transaction(db). If "
            f"the lock does not protect what was read, pass lock_only=True{self._kind.advice(self._connection())}"
        ) from cause

    def _has_joined(self, keeping: Keeping) -> bool:
        key = keeping.target[0], keeping.target[1].name
        return any(key in hold.stamps for hold in self._kind.watch_end(self._connection()).holds)

    # The release of a lock

    def changes(self) -> object:
        """Return a value that tells whether a session gets further changes that it has not flushed, or None."""
        connection = self._connection() if self._thread == threading.get_ident() and self.is_open() else None
        return connection and self._kind.unsent_changes(connection)

    def has_changed(self, changes_before: object) -> bool:
        changes = self.changes()
        return bool(changes) and changes != changes_before and self._kind.will_commit(self._connection())

    def note_release(self, keeping: Keeping, changes_before: object) -> None:
        if self.has_changed(changes_before):
            self._hold()
            self._keep(keeping)
            self.note_blocking()
        else:
            self._reads.pop(keeping, None)
        self._under.discard(keeping)
        if self in keeping.shares and keeping.is_held:
            self._owed.add(keeping)
            self.used_ms = now_ms()
            keeping.owner = self.owner_like(keeping.owner)

    # Its end

    def _check_commit(self) -> None:
        if self._refusal:
            raise TransactionError(
                "this transaction is rolled back, because a write under a lock was refused; repeat all of it"
            ) from self._refusal
        for keeping in list(self._owed):
            if keeping.claim.lost:
                raise LockLost(
                    f"the lock {keeping.name!r} was lost after its release, but before the commit of the writes under "
                    "it, so they are rolled back. If they do not need the lock for that long, pass lock_only=True"
                )

    async def release(self, awaited: bool) -> None:
        for keeping in list(self._under):
            keeping.users.discard(self)
        shares = self._shares
        for keeping in list(self._written):
            if share := keeping.shares.get(self):
                shares.append(share)
            keeping.let_go(self)
        try:
            await _claims.release_async(shares) if awaited else _claims.release(shares)
        except Error as error:
            if owed := next(iter(self._owed), None):  # otherwise the program's own release reports it
                owed.target[0].meter().log.warning("at the end of a transaction: %s", error)
        for each in self._under, self._written, self._shares, self._owed, self._reads, self._owners:
            each.clear()
