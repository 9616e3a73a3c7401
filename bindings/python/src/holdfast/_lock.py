# SPDX-License-Identifier: MIT
"""The lock object.

Each acquire has its own handle of the C library. So threads and tasks that share a lock object exclude each other, and
one wait can be cancelled without the others. Re-entry and `all` are written in Python, because tasks need them too.
"""

from __future__ import annotations

import sys
import threading
import warnings
from collections.abc import AsyncIterator, Awaitable, Callable, Coroutine, Iterable, Iterator, Sequence
from contextlib import AbstractContextManager, asynccontextmanager, contextmanager, nullcontext
from typing import TYPE_CHECKING, Any, Optional
from weakref import WeakValueDictionary

from . import _aio, _claims, _deadlock, _join, _loss, _nested, _pins
from ._caller import Block, Blocks, Caller, current_job, runner
from ._connection import Connection
from ._decorator import Function, decorate, warn_of_template
from ._errors import Busy, Deadlock, Error, InvalidArgument, LockLost, NotHeld, Unsupported
from ._grants import Address, Grant, Grants, Target
from ._guarded import guarded
from ._guards.resources import Stamped
from ._guards.support.blocking import complete
from ._guards.transactions.scopes import Guarded
from ._guards.transactions.steps import Flow, refuse_open
from ._guards.transactions.waits import waits_of
from ._loss import LostEvent, Watch
from ._metrics.meter import Meter
from ._native import Claim
from ._options import FOREVER, Seconds, Spec, decode_name, duration_ms, timeout_ms
from ._transaction import Refresh, Transaction

if TYPE_CHECKING:
    from typing_extensions import Self

OnLost = Callable[["Lock"], object]
Scheduler = Callable[[Callable[[], object]], Callable[[], None]]
Level = tuple[Optional[Grant], int, Optional[Block[Grant]]]  # what a call enters or leaves: grant, depth and block
Journal = list[Level]
Inner = Callable[[Flow, Any, Sequence[str]], AbstractContextManager[Any]]  # takes the held lock and its stamps

_reentrant_grants: WeakValueDictionary[tuple[Connection, str, bytes], Grants] = WeakValueDictionary()


def _undo_entry(lock: Lock, journal: Journal) -> None:
    if journal:
        lock._force_leave(*journal[0])


def _finish_release(lock: Lock, journal: Journal) -> None:
    if not journal:
        journal.append(_level(lock._own(runner())))
    lock._force_leave(*journal[0])


def _finish_exit(lock: Lock, journal: Journal) -> None:
    if not journal:
        lock._close_block(lock._blocks.take(sys._getframe(), journal), journal)
    lock._force_leave(*journal[0])


def _level(grant: Grant | None, block: Block[Grant] | None = None) -> Level:
    return grant, grant.depth if grant else 0, block


def _release_orphans() -> None:
    """Release each reentrant lock whose owner has ended, because no other caller may release it.

    Each release gets a thread of its own, so that a silent store does not delay the thread that reports losses.
    """
    for grant, lock in dict(_pins.pinned).items():
        is_orphan = not grant.joins and not grant.owner.generator and grant.owner.has_ended()
        if lock._reentrant and grant.is_held() and is_orphan:
            _claims.log.warning("the owner of the reentrant lock %r has ended without a release", lock.name)
            lock._remove(grant)
            try:
                threading.Thread(target=_claims.undo, args=[grant.claims], daemon=True).start()
            except RuntimeError:
                _claims.undo(grant.claims)


class Lock(Stamped):
    """A lock of any kind. `holdfast.lock()` and the methods of `Store` make one, and describe its options.

    A lock works like `threading.Lock`, and also with `async with` and as a decorator. It is not reentrant unless it was
    made with `reentrant=True`.

    A with statement raises Busy if the lock's timeout passes. It raises Unreachable instead if the store is still not
    answering when the wait ends. At its end, it raises LockLost if the lock was lost. But if the block has raised, that
    exception propagates, and the loss is only logged.

    Ownership
    ---------
    A grant belongs to the caller that acquired it, its owner, and a with statement releases only its own grant. So
    threads, tasks and greenlets may share one lock object, and they exclude each other through it.

    A caller is a thread, a task or a greenlet. Requests that use one thread in turn are different callers if each has
    its own `contextvars`, as in FastAPI. A generator stays the same caller, on whichever thread it resumes.

    1. Any caller may release a lock that is not reentrant. Only the owner can re-enter or release a reentrant lock. If
       that owner ends without a release, Holdfast releases the lock within a second, unless a generator or an open with
       statement still has it. A lock that is not reentrant stays held after its owner has ended, and even after its
       object is garbage-collected, until the store is closed.
    2. The owner's helpers work with the owner's grant, through `fence`, `stamp` and `transaction()`. The helpers are
       the tasks that the owner starts, its calls of `asyncio.to_thread`, and `on_lost`. A helper stops seeing that
       grant once an acquire of its own has failed.
    3. A thread that has never tried to acquire this object sees the `fence`, `stamp` and `left` of the object's grant,
       if there is exactly one. That may be a later owner's grant. So if the thread can outlive the owner's with
       statement, pass it the stamp, and not the lock. A caller that has tried to acquire and holds nothing gets NotHeld
       from `fence` and `stamp`.
    4. If a caller has no grant, its `lost`, `renew()`, `detach()` and `release()` refer to a grant that another caller
       has through this object. If there are several, as with a semaphore, they choose a lost one first, then one that
       came from `acquire()`, and among equals the oldest. This rule does not apply to a reentrant lock.
    5. `owned()` says whether this caller holds the lock. `held` says whether any caller holds it through this object.
    6. In a dependency that a thread pool runs, as FastAPI does with a plain `def`, write
       `with lock as held: yield held`. `held` is then an object for this one grant, and any code that has `held` counts
       as the owner.
    7. After `await asyncio.to_thread(lock.acquire)`, Holdfast cannot tell for whom the pool's thread has acquired. Any
       code may then read the stamp, if the object has only that grant, but a re-entry raises Unsupported.
    8. A wait without a timeout raises Deadlock if it could never end. That is so if the caller is inside its own with
       statement for the name, or if a blocking wait would stop the event loop of the task that holds the name. If a
       fixed lease or another thread's `release()` could still end the wait, Holdfast only logs a warning.
    9. A reader inside a reader of the same name can share the outer grant; see `Store.reader()`.

    Differences from threading
    --------------------------
    A huge timeout means no limit, and raises no OverflowError. Releasing a semaphore that is not held raises NotHeld,
    which is a RuntimeError, and not ValueError. A semaphore's `release()` takes no count, because each grant has its
    own lease, and its `repr()` does not show the free permits.
    """

    _stores_result = False
    _allows_lazy_result = True  # of a decorated function
    _has_explained_owned = False

    def __init__(self, targets: Sequence[Address], wait_ms: int, on_lost: OnLost | None, reentrant: bool) -> None:
        if on_lost is not None and not callable(on_lost):
            raise TypeError(f"on_lost must be callable, not {type(on_lost).__name__}")
        self._targets = targets
        self._wait_ms = wait_ms
        self._on_lost = on_lost
        self._reentrant = reentrant
        self._idle_event: LostEvent | None = None  # `lost` between grants
        self._bound: Grant | None = None  # every user of this object owns that grant
        self._blocks: Blocks[Grant] = Blocks()
        self._grants = Grants()
        if reentrant:
            self._resolve()

    def __reduce__(self) -> tuple[object, ...]:
        return Lock, (self._targets, self._wait_ms, self._on_lost, self._reentrant)

    def __repr__(self) -> str:
        state = "locked" if self._grants.held() else "unlocked"
        return f"<{state} holdfast.{type(self).__name__} object {self.name!r} at {id(self):#x}>"

    @property
    def name(self) -> str:
        """The lock's name. For a `MultiLock`, it is the names of the members, separated by commas."""
        return ", ".join(decode_name(spec.name) for _, spec in self._targets)

    @property
    def fence(self) -> int:
        """The fence of the caller's grant: a number that rises with each exclusive grant of the name.

        It is 0 if the store has no fences. Reading it raises NotHeld if the caller has no grant.
        """
        return self._require().claims[0].fence

    @property
    def stamp(self) -> str:
        """The stamp of the caller's grant: the word by which a guard refuses earlier holders.

        Reading it raises NotHeld if the caller has no grant. It raises Unsupported for a reader, for a semaphore, and
        on a store without fences.
        """
        return self._require().claims[0].stamp

    @property
    def left(self) -> float:
        """The seconds for which the caller may rely on the lock, even if no further renewal succeeds.

        It is 0 if the lock is lost, or if the caller does not hold it. Reading it sends no request.
        """
        grant = self._visible(runner())
        return min(claim.left_ms for claim in grant.claims) / 1000 if grant else 0.0

    @property
    def lost(self) -> LostEvent:
        """A `threading.Event` that is set when the lock is lost. The next acquire clears it.

        Holdfast does not interrupt your work at a loss, so long work should check this event between its steps. A
        transaction with this lock and a key is rolled back if its work has found the event set.
        """
        if grant := self._any(runner()):
            if not grant.watches:
                self._watch(grant, LostEvent(), None)
            return grant.watches[0].event
        if self._idle_event is None:
            self._idle_event = LostEvent()
        return self._idle_event

    @property
    def held(self) -> bool:
        """Whether any caller holds the lock through this object, and has not lost it. Reading it sends no request."""
        grants = [self._bound] if self._bound else self._grants.snapshot()
        return any(grant.is_held() and not grant.is_lost() for grant in grants)

    def owned(self) -> bool:
        """Return whether the calling thread or task holds the lock, and has not lost it. This sends no request."""
        current = runner()
        grant = self._own(current)
        if grant is None and not self._has_explained_owned and self._grants.sole_for_onlooker(current) and self.held:
            self._has_explained_owned = True
            _claims.log.warning(
                "owned() is False for %r, because another thread or task holds it; to ask whether this object holds a "
                "grant, read lock.held",
                self.name,
            )
        return grant is not None and not grant.is_lost()

    def locked(self) -> bool:
        """Return whether any process holds the name. This asks the store, unless `held` gives the answer.

        For a semaphore, return whether too few permits are free for an acquire.
        """
        return any(
            connection.client().taken(spec.name) + spec.weight > spec.limit
            if spec.kind == "semaphore"
            else self.held or connection.client().holder(spec.name)
            for connection, spec in self._resolve()
        )

    def acquire(self, blocking: bool = True, timeout: Seconds | None = -1) -> bool:
        """Acquire the lock and return True, or return False if it stays busy. You must call `release()` after True.

        Args:
            blocking: If false, the lock is tried once. You cannot give a timeout then.
            timeout: The longest wait. With -1 or None, the lock's own timeout applies, and by default there is none.

        Raises:
            Unreachable: The store was still not answering when the wait ended. You do not hold the lock.
            Deadlock: The wait has no timeout, and could never end.
            Conflict: The name is in use as another kind of lock.
            WaitBroken: An operator has removed this waiter.
        """
        journal: Journal = []
        try:
            self._acquire(Caller().register(), journal, self._wait_for(blocking, timeout), pin=True)
        except BaseException as error:
            _undo_entry(self, journal)
            if isinstance(error, Busy):
                return False
            raise
        return True

    @guarded(_finish_release)
    def release(self, journal: Journal) -> None:
        """Release the lock. A reentrant lock needs one release for each acquire.

        If the store does not answer, this call logs a warning and returns, and Holdfast repeats the release in the
        background.

        Raises:
            LockLost: The lock had ended before this call, so another holder may have run at the same time.
            NotHeld: The lock is not held through this object, or it is reentrant and the caller is not its owner.
        """
        current = runner()
        own = self._own(current)
        journal.append(_level(own))
        if own and (claims := self._leave(own)) is not None:
            self._release(own, claims)
        else:
            self._release(*self._leave_any(current))

    # The next two are plain functions, so that they see the calling task and not one that wait_for() creates.

    def acquire_async(self, blocking: bool = True, timeout: Seconds | None = -1) -> Coroutine[Any, Any, bool]:
        """Like `acquire()`, for asyncio, with the same `blocking` and `timeout`.

        If the call is cancelled, the caller neither holds the lock nor stays in its queue.
        """
        caller, wait_ms = Caller().register(), self._wait_for(blocking, timeout)

        async def acquire() -> bool:
            try:
                await self._acquire_async(caller, wait_ms, pin=True)
            except Busy:
                return False
            return True

        return acquire()

    def release_async(self) -> Coroutine[Any, Any, None]:
        """Like `release()`, for asyncio. A cancellation does not stop a release that has begun."""
        current = runner()

        async def release() -> None:
            _aio.require_loop()
            await self._release_async(*self._leave_any(current))

        return release()

    def renew(self, lease: Seconds | None = None) -> None:
        """Extend the grant, so that it lasts for `lease` from now. The default is the lock's own lease.

        Only a lock with a fixed lease, or one from `attach()`, needs this call. It never shortens a grant: if 50 s are
        left, `renew(10)` leaves 50 s. It never extends a grant beyond `max_hold`.

        Raises:
            LockLost: The grant has already ended.
            NotHeld: The lock is not held.
            Unreachable: The store did not answer. `left` says how long you may still rely on the lock.
        """
        for claim in self._found(self._any(runner())).claims:
            claim.renew(duration_ms("lease", lease))

    def downgrade(self) -> None:
        """Turn a held write lock into a read lock, so that no other writer gets in between.

        Release the lock through this object, as before. From now on the grant has no stamp.

        Raises:
            Unsupported: The lock is not a writer, or it is re-entered.
            LockLost: The grant has already ended.
        """
        grant = self._found(self._any(runner()))
        connection, spec = grant.targets[0]
        if grant.depth > 1 or grant.parts or self._targets[0][1].kind != "writer":
            raise Unsupported("only a writer can be downgraded, and not while it is re-entered")
        grant.targets = [(connection, spec._replace(kind="reader"))]
        grant.claims[0].downgrade()

    def detach(self, lease: Seconds | None = None) -> str:
        """Turn the grant into a token, and return it. Another process can pass that text to `attach()`.

        The grant then outlives this process, and is no longer renewed. This object no longer holds it, so the end of a
        with statement does not release it.

        Args:
            lease: The least time for which the grant lasts from now, such as 7200 for two hours. The default is the
                lock's own lease.

        Raises:
            Unsupported: The lock is re-entered, is a `MultiLock`, or has `min_hold` or `max_hold`; or the store has no
                tokens.
            LockLost: The grant has already ended.
        """
        grant = self._found(self._any(runner()))
        if grant.depth > 1 or grant.parts:
            raise Unsupported("a lock that is re-entered or has several members cannot be detached")
        token = grant.claims[0].detach(duration_ms("lease", lease))
        if grant.pinned:  # otherwise the with statement removes it
            self._remove(grant)
        return token

    def transaction(
        self,
        db: Any,
        *,
        refresh: Refresh = (),
        expire: bool = True,
        timeout: Seconds | None = None,
        within: Seconds | None = None,
        retries: int | None = None,
    ) -> Transaction[Self]:
        """Return a `Transaction`: a context manager and decorator that runs a guarded transaction under this lock.

            with holdfast.lock("account:7").transaction(session, expire=False, within=10):
                session.get(Account, 7).balance += 5

        It acquires the lock, begins a transaction, runs the guard and then your block, commits, and releases the lock.
        If the caller already holds the lock through this object, it uses that grant, and does not release it. The
        database needs the schema of `install_guards()`.

        If the block raises, the transaction is rolled back. If the with statement ends without an exception, the work
        has committed, and a loss of the lock is only logged. Do not commit or roll back inside the block. Some commits
        are easy to overlook: `with db:` commits in sqlite3 and psycopg2, and `executescript()` commits in sqlite3.
        Savepoints are allowed. One transaction() cannot run inside another, so take several locks with `all()`.
        `Transaction` has notes on Django and SQLAlchemy, and docs/reference/libraries.md has each library's caveats.

        Args:
            db: A connection or session with no open transaction. It is a connection of Django, sqlite3, psycopg 2 or 3,
                PyMySQL or mysqlclient, or a Session or Connection of SQLAlchemy. With `async with`, it is a connection
                of asyncpg, psycopg 3, aiomysql, asyncmy or aiosqlite, or an AsyncSession or AsyncConnection.
                Choose the isolation level on the connection or the engine. Holdfast guards only this database, or a
                session's default bind; see `allow_second_database()`.
            refresh: Objects of Django or SQLAlchemy that were loaded before the lock. They are loaded again after the
                guard, which discards their unsaved changes. Saving such an object without that could lose the previous
                holder's update.
            expire: Pass False with SQLAlchemy. The session's other objects then keep their values, as they do with FOR
                UPDATE, and a flush raises OutdatedObject if it would write one of them whose row has changed. The
                default is superseded: it expires them all, which loses a collection's filter and a version's check.
            within: The longest wait for the lock and the guard together. With `within=10`, a call that has waited 7 s
                for the lock waits at most 3 s at the guard. It does not limit the block. Always pass it: a call
                without `within` is superseded, although it keeps working. A wait for a pool's connection, or for SQLite
                to begin the transaction, ends only by the timeout of that pool or connection. `within` and `retries`
                each turn on the strict checks, which `Transaction` describes.
            timeout: The longest wait at the guard alone, where the open transaction of an earlier holder can block it.
                Without `timeout` and `within`, only the server limits that wait. The lock has its own timeout.
            retries: How often a decorated function is called again after Stale or SerializationFailure. Each try
                acquires the lock again, and has the whole of `within`. A with statement cannot repeat its block, so it
                takes only 0. With any number, a conflict in the work or in the commit raises SerializationFailure, and
                not the driver's exception, which becomes its `__cause__`. That also holds if your code has wrapped the
                driver's exception, as with `raise ... from`. A database that is set to read-only then raises
                TransactionError. Each new try follows a random pause of at most half a second.

        Raises:
            Busy: The lock or the guard was not free in time.
            Stale: The lock was lost, and a later holder has used the database. The block has not run.
            SerializationFailure: The transaction conflicts with another one, and can be repeated.
            TransactionError: A transaction is already open, the schema is missing, or the block has ended the
                transaction.
            Unsupported: The grant has no stamp.
        """
        return Transaction(self, db, refresh, waits_of(timeout, within), retries, expire)

    def join(
        self,
        db: Any,
        *,
        refresh: Iterable[object] = (),
        expire: bool = True,
        timeout: Seconds | None = None,
        within: Seconds | None = None,
    ) -> Lock:
        """Acquire the lock and run the guard inside a transaction that is already open. Return the held lock.

        Holdfast releases the lock when that transaction has ended. Only the reads after this call are protected, so
        make it the first step of the transaction. If you roll back to a savepoint from before the call, call it again.
        A name that the transaction already guards is not acquired again.

        Prefer `lock_in()`, unless other code takes this name from the store without a guarded transaction.

        On one pool of connections, take a name either always by `join()` or always by `transaction()`. A join waits for
        the lock with its connection, so waiting joins can leave no connection for a `transaction()` that has the lock.
        If a session has several binds, the lock is held until all have committed, but only the default bind is guarded.

        In Django's TestCase, the lock is released when your application's outermost `atomic()` ends. With SQLAlchemy,
        it is held until the test's outer transaction ends.

        Args:
            db: A connection of Django inside `atomic()`, or a Session or Connection of SQLAlchemy.
            refresh: Objects that were loaded earlier, and are to be loaded again after the guard.
            expire: Pass False with SQLAlchemy, as for `transaction()`.
            within: The longest wait for the lock and the guard together.
            timeout: The longest wait for the lock, and again for the guard. If you give neither `timeout` nor `within`,
                the guard waits for 10 s, and the lock waits for its own timeout, or for 10 s if it has none.

        Raises:
            Busy: The lock or the guard was not free in time. The transaction can go on without the guarded work.
            Stale: A later holder has used the database. The transaction can go on without the guarded work.
            SerializationFailure: The transaction conflicts with another one. Roll it back, and repeat all of it.
            Deadlock: The caller has joined this name in another transaction that is still open, or it is inside the
                with statement of another lock object for this name. This exception is also a Busy.
            TransactionError: The message names a mistake, such as a missing schema or unflushed changes.
            Unsupported: The grant has no stamp.
        """
        held: Lock = complete(_join.start(self, db, refresh, expire, timeout, within, awaited=False))
        return held

    def join_async(
        self,
        db: Any,
        *,
        refresh: Iterable[object] = (),
        expire: bool = True,
        timeout: Seconds | None = None,
        within: Seconds | None = None,
    ) -> Coroutine[Any, Any, Lock]:
        """Like `join()`, for asyncio, with the same `refresh`, `expire`, `timeout` and `within`.

        `db` is an AsyncSession or AsyncConnection of SQLAlchemy.
        """
        return _join.start(self, db, refresh, expire, timeout, within, awaited=True)

    @guarded(_undo_entry)
    def __enter__(self, journal: Journal) -> Self:
        caller = Caller().register()
        grant = self._acquire(caller, journal, self._wait_ms, pin=False)
        return self._bind(grant) if caller.pooled and caller.generator else self

    @guarded(_finish_exit)
    def __exit__(self, journal: Journal, kind: object, error: BaseException | None, traceback: object, /) -> None:
        self._exit(self._close_block(self._blocks.take(sys._getframe(), journal), journal), error)

    async def __aenter__(self) -> Self:
        await self._acquire_async(Caller().register(), self._wait_ms, pin=False)
        return self

    async def __aexit__(self, kind: object, error: BaseException | None, traceback: object) -> None:
        await self._exit_async(self._close_block(self._blocks.take(sys._getframe(), object()), []), error)

    def __call__(self, function: Function) -> Function:
        """Decorate `function`, which may be a coroutine function, so that each call holds the lock. See `PerCall`."""
        warn_of_template(function, self.name)
        return decorate(function, lambda arguments: self, None)

    def _run(self, work: Callable[[], object]) -> object:
        with self:
            return work()

    async def _run_async(self, work: Callable[[], Awaitable[object]]) -> object:
        async with self:
            return await work()

    # As a form of transaction

    def _meter(self) -> Meter:
        return self._targets[0][0].resolve().meter()

    def _check(self, function: Any) -> None:
        warn_of_template(function, self.name)

    def _begin(self, flow: Flow) -> AbstractContextManager[Any]:
        if not flow.database.is_idle(may_ask=False):
            refuse_open()
        return self._around_transaction(flow, Guarded, [])

    @asynccontextmanager
    async def _begin_async(self, flow: Flow) -> AsyncIterator[Any]:
        from ._guards.support.shield import Shielded

        await flow.require_idle(may_ask=False)
        async with self._around_transaction_async(flow) as (lock, stamps), Shielded(Guarded(flow, lock, stamps)):
            yield lock

    @contextmanager
    def _around_transaction(self, flow: Flow, inner: Inner, stamps: list[str]) -> Iterator[Any]:
        """Acquire, unless the caller has a grant. Then enter `inner`, with these stamps and the grant's."""
        if flow.is_enclosed and (joined := _join.enclosing(self, flow)):
            lock, stamps, rest = joined
            with rest._around_transaction(flow, inner, stamps) if rest else inner(flow, lock, stamps) as value:
                yield value
            return
        held, committed = self._held_by(flow.caller.runner), False
        try:
            with nullcontext((self, held)) if held else _Entry(self, flow) as (lock, grant):
                flow.note_lock(lock, grant)
                with inner(flow, lock, stamps + [claim.stamp for claim in grant.claims]) as value:
                    yield value
                committed = True
        except Error as error:
            _claims.raise_unless_committed(error, committed, flow.meter)

    @asynccontextmanager
    async def _around_transaction_async(self, flow: Flow) -> AsyncIterator[tuple[Self, list[str]]]:
        """Like _around_transaction(). A task may outlast the block of the owner that started it, so it adds a level."""
        if flow.is_enclosed and (joined := _join.enclosing(self, flow)):
            if joined.rest:
                async with joined.rest._around_transaction_async(flow) as (lock, stamps):
                    yield lock, [*joined.stamps, *stamps]
            else:
                yield joined.lock, joined.stamps
            return
        if held := self._held_by(runner()):
            hold = _join.Hold(self)
            try:
                hold.extend(held)
                flow.note_lock(self, held)
                yield self, [claim.stamp for claim in held.claims]
            finally:
                await hold.release(awaited=True)
            return
        committed = False
        try:
            async with flow.keeping_alive() as keep_alive, _Entry(self, flow) as grant:
                await keep_alive.stop()
                flow.note_lock(self, grant)
                yield self, [claim.stamp for claim in grant.claims]
                committed = True
        except Error as error:
            _claims.raise_unless_committed(error, committed, flow.meter)

    def _only(self, targets: Sequence[Address]) -> Lock:
        """Return a lock that has only these of this lock's targets."""
        return self if len(targets) == len(self._targets) else Lock(targets, self._wait_ms, self._on_lost, False)

    # For threading.Condition

    def _is_owned(self) -> bool:
        return self._releasable(runner()) is not None

    def _recursion_count(self) -> int:
        return _level(self._own(runner()))[1]

    def _release_save(self) -> int:
        grant = self._found(self._releasable(runner()))
        depth, grant.depth = grant.depth, 1
        self.release()
        return depth

    def _acquire_restore(self, depth: int) -> None:
        """Condition.wait() must return with the lock, whatever the lock's timeout is."""
        self.acquire(timeout=float("inf"))
        self._require().depth = depth

    # Acquiring

    def _wait_for(self, blocking: bool, timeout: Seconds | None) -> int:
        if blocking:
            return timeout_ms(timeout, self._wait_ms)
        if timeout not in (-1, None):
            raise InvalidArgument("can't specify a timeout for a non-blocking call")
        return 0

    def _resolve(self) -> list[Target]:
        """Follow a change of the default store. Reentrant locks of one store and name share their grants."""
        targets = [(connection.resolve(), spec) for connection, spec in self._targets]
        if self._reentrant:
            connection, spec = targets[0]
            key = (connection, spec.kind, spec.name)
            if _reentrant_grants.get(key) is not self._grants and not self._own(runner()):
                with connection.mutex():
                    self._grants = _reentrant_grants.setdefault(key, Grants())
        return targets

    def _note_contender(self, caller: Caller) -> None:
        self._grants.contenders.add(caller.runner)

    def _new_grant(self, caller: Caller, targets: Sequence[Target], pin: bool) -> Grant:
        grant = Grant(caller, targets, [Claim(connection.client(), spec) for connection, spec in targets], pin)
        if self._reentrant:
            grant.job = current_job()
        return grant

    def _reenter(self, caller: Caller, journal: Journal, pin: bool, schedule: Scheduler) -> Grant | None:
        grant = self._own(caller.runner)
        if grant is None:
            return None
        _check_reentry(grant, self._targets[0][1])
        if self._on_lost is not None and self._on_lost not in grant.callbacks:
            grant.callbacks.append(self._on_lost)
            self._watch(grant, LostEvent(), schedule(self._call_on_lost))
        block = None if pin else Block(caller, grant)
        journal.append((grant, grant.depth + 1, block))
        grant.depth += 1
        if block:
            self._blocks.append(block)
        grant.targets[0][0].meter().count("acquires", "reentered")
        return grant

    def _acquire(self, caller: Caller, journal: Journal, wait_ms: int, pin: bool, joining: bool = False) -> Grant:
        """After an exception, the caller must undo the journal's entry."""
        targets = self._resolve()
        self._note_contender(caller)
        if self._reentrant and (grant := self._reenter(caller, journal, pin, _loss.in_new_thread)):
            return grant
        for connection, spec in targets:
            wait_ms = connection.open(wait_ms, spec.name)
        is_futile = _deadlock.is_futile(caller, targets, wait_ms, joining)
        if wait_ms == FOREVER and not (joining and is_futile):
            _deadlock.check(caller, targets, awaits=False, signal=self._grants if pin else None)
        grant = self._new_grant(caller, targets, pin)
        block = None if pin else Block(caller, grant)
        journal.append((grant, 1, block))
        try:
            _nested.acquire(grant, 0 if is_futile else wait_ms)
        except Busy as busy:
            self._grants.note_rival(caller.runner)
            if is_futile:
                raise _deadlock.own_hold(self.name, busy) from None
            raise
        self._add(grant, block, _loss.in_new_thread)
        return grant

    async def _acquire_async(self, caller: Caller, wait_ms: int, pin: bool, joining: bool = False) -> Grant:
        targets = self._resolve()
        self._note_contender(caller)
        for connection, spec in targets:
            wait_ms = await connection.open_async(wait_ms, spec.name)
        if self._reentrant and (grant := self._reenter(caller, [], pin, _loss.in_this_loop)):
            return grant
        is_futile = _deadlock.is_futile(caller, targets, wait_ms, joining)
        if wait_ms == FOREVER and not (joining and is_futile):
            _deadlock.check(caller, targets, awaits=True, signal=self._grants if pin else None)
        grant = self._new_grant(caller, targets, pin)
        block = None if pin else Block(caller, grant)
        try:
            await _nested.acquire_async(grant, 0 if is_futile else wait_ms)
            self._add(grant, block, _loss.in_this_loop)
        except GeneratorExit:
            raise  # the coroutine is being collected, and its claims with it
        except BaseException as error:
            self._blocks.discard(block)
            self._remove(grant)
            self._grants.note_rival(caller.runner)
            await _claims.undo_async(grant.claims)
            if is_futile and isinstance(error, Busy):
                raise _deadlock.own_hold(self.name, error) from None
            raise
        return grant

    # Releasing

    def _leave(self, grant: Grant) -> Sequence[Claim] | None:
        """Give up one level, and return the claims to release; or None if another thread has just released them."""
        if grant.depth <= 1:  # two threads may have left merged grants at once
            return grant.claims if self._remove(grant) else None
        grant.depth -= 1
        if grant.is_lost():
            self._note_loss()
            raise _claims.lost_error(self.name)
        return ()

    def _leave_any(self, current: object) -> tuple[Grant, Sequence[Claim]]:
        while True:
            grant = self._found(self._releasable(current))
            if (claims := self._leave(grant)) is not None:
                return grant, claims

    def _leave_exactly(self, grant: Grant | None) -> Sequence[Claim]:
        if grant is None or (claims := self._leave(grant)) is None:
            raise NotHeld(f"the lock {self.name!r} was released before the end of its with statement")
        return claims

    def _close_block(self, block: Block[Grant] | None, journal: Journal) -> Grant | None:
        grant = block.value if block else None
        if grant is None or grant.home is None:  # the block may have released and acquired, as Condition.wait() does
            grant = self._own(runner())
            if grant and not grant.pinned and block:
                grant = None
        elif grant.depth > 1 and block and block.caller is grant.owner:  # an acquire() outlasts the outermost block
            _pins.pin(grant, self)
            _loss.patrol(_release_orphans)
        journal.append(_level(grant, block))
        self._blocks.discard(block)
        return grant

    def _force_leave(self, grant: Grant | None, depth: int, block: Block[Grant] | None) -> None:
        """Leave the level at `depth`, however far an interrupted call has got."""
        self._blocks.discard(block)
        if grant and depth > 1:
            grant.depth = depth - 1
        elif grant:
            self._remove(grant)
            _claims.undo(grant.claims)

    def _release(self, grant: Grant | None, claims: Sequence[Claim], result: bytes | None = None) -> None:
        """Release the claims. After detach(), or in a child that was forked meanwhile, there is nothing to release.

        Pass their grant to have its loss logged.
        """
        try:
            _claims.release(claims, result)
        except LockLost as error:
            self._note_loss()
            if grant:
                grant.log_loss(error)
            raise

    async def _release_async(self, grant: Grant | None, claims: Sequence[Claim], result: bytes | None = None) -> None:
        try:
            await _claims.release_async(claims, result)
        except LockLost as error:
            self._note_loss()
            if grant:
                grant.log_loss(error)
            raise

    def _exit(self, grant: Grant | None, error: BaseException | None, result: bytes | None = None) -> None:
        try:
            self._release(grant if error is None else None, self._leave_exactly(grant), result)
        except Error as failure:
            _raise_or_log(failure, error, self._meter())

    async def _exit_async(self, grant: Grant | None, error: BaseException | None, result: bytes | None = None) -> None:
        if isinstance(error, GeneratorExit):  # a coroutine that is being collected cannot await
            if not sys.is_finalizing():  # the exit releases all locks under one deadline
                self._exit(grant, error)
            return
        try:
            await self._release_async(grant if error is None else None, self._leave_exactly(grant), result)
        except Error as failure:
            _raise_or_log(failure, error, self._meter())

    # Grants, from the narrowest view to the widest

    def _own(self, current: object) -> Grant | None:
        bound = self._bound
        return bound if bound and bound.home and bound.is_held() else self._grants.owned_by(current)

    def _held_by(self, current: object) -> Grant | None:
        """Return the caller's grant, or else the grant of the caller that has started this task or thread."""
        return (self._own(current) or self._grants.inherited()) if self._grants or self._bound else None

    def _visible(self, current: object) -> Grant | None:
        if (grant := self._own(current)) or self._bound:
            return grant
        sole = self._grants.sole_for_onlooker if self._reentrant else self._grants.sole
        return self._grants.inherited() or sole(current)

    def _any(self, current: object) -> Grant | None:
        if self._reentrant and not self._bound:
            return self._own(current) or self._grants.inherited()
        return self._visible(current) or (None if self._bound else self._grants.oldest())

    def _releasable(self, current: object) -> Grant | None:
        if not self._reentrant:
            return self._any(current)
        in_another_context = [grant for grant in self._grants.held() if grant.pinned and grant.owner.runner is current]
        return self._own(current) or next(iter(in_another_context), None)

    def _require(self) -> Grant:
        advice = ". If this thread works for the holder, pass it the value or use contextvars.copy_context().run"
        return self._found(self._visible(runner()), advice)

    def _found(self, grant: Grant | None, advice: str = "") -> Grant:
        if grant is None:
            other = f"; another thread or task does{advice}" if self._grants.held() else ""
            raise NotHeld(f"the caller does not hold the lock {self.name!r}{other}")
        return grant

    def _bind(self, grant: Grant) -> Self:
        """Return an object for this one grant, which a dependency can yield to its request."""
        bound = object.__new__(type(self))
        vars(bound).update(vars(self), _bound=grant, _idle_event=None)
        return bound

    def _add(self, grant: Grant, block: Block[Grant] | None, schedule: Scheduler) -> None:
        if grant.pinned:
            _pins.pin(grant, self)
        self._grants.add(grant)
        if not grant.parts:
            _deadlock.register(grant)
        if block:
            self._blocks.append(block)
        elif self._reentrant:
            _loss.patrol(_release_orphans)
        if self._on_lost is not None or self._idle_event is not None:
            grant.callbacks.append(self._on_lost)
            self._watch(grant, self._event_for(grant), None if self._on_lost is None else schedule(self._call_on_lost))

    def _remove(self, grant: Grant) -> bool:
        _pins.pinned.pop(grant, None)
        for watch in grant.watches[::-1]:
            watch.stop()
            self._idle_event = watch.event
        _deadlock.unregister(grant)
        home = grant.home
        removed = home is not None and home.discard(grant)
        grant.home = None
        return removed

    # Losses

    def _event_for(self, grant: Grant) -> LostEvent:
        """A sole holder takes over the idle event, which the application may have read before the acquire."""
        event = self._idle_event
        if event is None or self._grants.snapshot()[:1] != [grant]:
            return LostEvent()
        self._idle_event = None
        event.clear()
        return event

    def _watch(self, grant: Grant, event: LostEvent, callback: Callable[[], None] | None) -> None:
        watch = Watch(grant.claims, event, callback)
        grant.watches.append(watch)
        watch.start()
        if not grant.is_held():  # another thread has released it meanwhile
            watch.stop()

    def _call_on_lost(self) -> object:
        if self._on_lost is None or all(connection.resolve().closed for connection, _ in self._targets):
            return None
        return self._on_lost(self)

    def _note_loss(self) -> None:
        self._grants.note_rival(runner())
        event = self._idle_event
        if event is None:
            event = self._idle_event = LostEvent()
        event.set()


class _Entry:
    """The with statement of a transaction's lock. It waits at most for the rest of `within`."""

    def __init__(self, lock: Lock, flow: Flow) -> None:
        self._lock, self._caller, self._wait_ms = lock, flow.caller, flow.limit(lock._wait_ms)
        self._keep_alive = flow.keeping_alive()

    def _undo(self, journal: Journal) -> None:
        _undo_entry(self._lock, journal)

    def _finish(self, journal: Journal) -> None:
        if not journal:
            self._lock._close_block(self._block, journal)
        self._lock._force_leave(*journal[0])

    @guarded(_undo)
    def __enter__(self, journal: Journal) -> tuple[Any, Grant]:
        """If a pool's thread enters for other code, the transaction's generator is the owner, and not that thread."""
        caller = Caller() if self._caller.pooled else self._caller
        with self._keep_alive:
            grant = self._lock._acquire(caller, journal, self._wait_ms, pin=False)
        self._block, grant.logs_loss = journal[0][2], False
        if self._block:
            self._block.exits.append(None)  # no other exit may take it
        return self._lock._bind(grant) if caller.pooled else self._lock, grant

    @guarded(_finish)
    def __exit__(self, journal: Journal, kind: object, error: BaseException | None, traceback: object, /) -> None:
        self._lock._exit(self._lock._close_block(self._block, journal), error)

    async def __aenter__(self) -> Grant:
        grant = await self._lock._acquire_async(Caller().register(), self._wait_ms, pin=False)
        grant.logs_loss = False
        return grant

    async def __aexit__(self, *exception: Any) -> None:
        await self._lock.__aexit__(*exception)


def check_lock(lock: object) -> None:
    """For the option `lock` of a job."""
    if lock is not None and not isinstance(lock, Lock):
        raise TypeError(f"lock must be a lock, such as holdfast.lock(name), not {type(lock).__name__}")


def _check_reentry(grant: Grant, inner: Spec) -> None:
    name, outer = decode_name(inner.name), grant.targets[0][1]
    if grant.is_lost():
        raise _claims.lost_error(name)
    if outer.kind != inner.kind:
        raise Deadlock(f"the caller has downgraded {name!r}; release it before asking for the write lock")
    if not grant.owner.generator and (grant.owner.pooled or grant.job is not current_job()):
        raise Unsupported(f"a pool's thread holds {name!r} for a caller that it cannot identify; drop reentrant=True")
    for option in "lease", "max_hold", "min_hold":
        if getattr(inner, f"{option}_ms") not in (0, getattr(outer, f"{option}_ms")):
            warnings.warn(f"a re-entry keeps the {option} of the outermost acquire; give both the same", stacklevel=5)


def _raise_or_log(failure: Error, error_of_block: BaseException | None, meter: Meter) -> None:
    """A failed release must not replace the exception that ends the block."""
    if error_of_block is None:
        raise failure
    meter.log.warning("%s", failure)
