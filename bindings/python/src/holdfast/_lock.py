# SPDX-License-Identifier: MIT
"""The public methods of the lock object. Its base classes do the work."""

from collections.abc import Awaitable, Callable, Coroutine, Iterable, Sequence
from typing import Any, Self

from . import _aio, _claims, _join, _plain
from ._caller import Caller, runner
from ._decorator import decorate, refuse_template
from ._errors import Busy, Unsupported
from ._grants import Address, Journal
from ._guarded import guarded
from ._guards.support.blocking import complete
from ._guards.transactions.waits import limit_of
from ._lock_base import finish_release, give_up, level_of, undo_entry
from ._lock_transaction import TransactionalLock
from ._loss import LostEvent
from ._options import FOREVER, Seconds, duration_ms
from ._transaction import Refresh, Transaction

OnLost = Callable[["Lock"], object]


class Lock(TransactionalLock):
    """A lock of any kind. `holdfast.lock()` and the methods of `Store` make one, and describe its options.

    A lock works like `threading.Lock`, and also with `async with` and as a decorator. It is not reentrant unless it was
    made with `reentrant=True`.

    A with statement raises Busy if the lock's timeout passes. It raises Unreachable instead if the store is still not
    answering when the wait ends. At its end, it raises LockLost if the lock was lost. But if the block has raised, that
    exception propagates, and the loss is only logged.

    Transactions of Django and SQLAlchemy
    -------------------------------------
    A lock under which nothing is written is only a lock. If a transaction writes under a mutex or a writer, and is
    still open at the release, the store keeps the lock until that transaction has ended. A change that a session has
    yet to flush counts as a write. A fixed lease bounds only the block, and is renewed afterwards. The commit raises
    LockLost if the lock is lost meanwhile. The same caller may take the lock again.

    So a released lock may be waiting for a commit, and that commit for the next waiter. A wait without a timeout
    therefore ends after 10 s if the caller's open transaction has written or locked. It also ends if such a transaction
    of this process is silent for 10 s, and may be waiting for the caller: because it keeps this lock, because the code
    that has used it has ended, or because the caller is a job of a ThreadPoolExecutor. The exception is both a Deadlock
    and a Busy, and `acquire()` raises it too. If the caller of such a transaction only repeats a short wait, a try that
    begins 10 s after the first raises Deadlock instead of Busy.

    At REPEATABLE READ, a transaction that has begun before the lock would read old data. With SQLAlchemy on MySQL,
    Holdfast renews the snapshot if the transaction has only read. Otherwise a write that follows a read under the lock
    raises TransactionError. On MySQL, Holdfast first repeats those reads with shared locks, and lets the write pass if
    they give the same rows.

    `lock_only=True` turns all of this off. None of it applies to a driver's connection.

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
    _has_explained_owned = False

    def __reduce__(self) -> tuple[object, ...]:
        return Lock, (self._targets, self._wait_ms, self._on_lost, self._reentrant, self._lock_only)

    def __repr__(self) -> str:
        state = "locked" if self._grants.held() else "unlocked"
        return f"<{state} holdfast.{type(self).__name__} object {self.name!r} at {id(self):#x}>"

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
        grants = [self._bound] if self._bound else self._grants.copy()
        is_held = any(grant.is_held() and not grant.is_lost() for grant in grants)
        if grants and not is_held:
            give_up(self._own(runner()))
        return is_held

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
        give_up(grant)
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
            Deadlock: The wait has no timeout, and might never end.
            Conflict: The name is in use as another kind of lock.
            WaitBroken: An operator has removed this waiter.
        """
        journal: Journal = []
        wait_ms = self._wait_for(blocking, timeout)
        try:
            _plain.watch(self._acquire(Caller().register(), journal, wait_ms, pin=True), self._follows_writes)
        except BaseException as error:
            undo_entry(self, journal)
            if isinstance(error, Busy) and wait_ms != FOREVER:
                return False
            raise
        return True

    @guarded(finish_release)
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
        journal.append(level_of(own))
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
                _plain.watch(await self._acquire_async(caller, wait_ms, pin=True), self._follows_writes)
            except Busy:
                if wait_ms == FOREVER:
                    raise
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
            Unsupported: The lock is not a writer, is re-entered, or has writes that are not committed.
            LockLost: The grant has already ended.
        """
        grant = self._found(self._any(runner()))
        connection, spec = grant.targets[0]
        if grant.depth > 1 or grant.parts or self._targets[0][1].kind != "writer":
            raise Unsupported("only a writer can be downgraded, and not while it is re-entered")
        if _plain.has_open_writes(grant):
            raise Unsupported("readers would miss what the open transaction has written under this lock; commit first")
        _plain.note_release(grant)  # a reader follows no writes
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
        timeout: Seconds | None = None,
        within: Seconds | None = None,
        retries: int | None = None,
        lock_only: bool = False,
    ) -> Transaction[Self]:
        """Return a `Transaction`: a context manager and decorator that runs a guarded transaction under this lock.

            with holdfast.lock("account:7").transaction(session, within=10):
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
            refresh: Objects of Django or SQLAlchemy that were loaded before the lock, and are to be loaded again after
                the guard. With Django, that discards their unsaved changes. With SQLAlchemy, each object of the session
                is loaded again, so name only those that are detached or may have a new version; see `OutdatedObject`.
            within, timeout: The longest time for all waits of the call together: for the lock, at the guard, and over
                retries. With `within=10`, a call that has waited 7 s for the lock waits at most 3 s at the guard. The
                block's own time does not count. The default is the lock's own timeout. Without any limit, the call
                waits for the lock for ever, and at the guard for 10 s. A wait for a pool's connection, or for SQLite to
                begin the transaction, ends only by the timeout of that pool or connection.
            retries: How often a decorated function is called again after Stale or SerializationFailure. Each try
                acquires the lock again. A with statement cannot repeat its block, so it takes only 0. With any number,
                a conflict in the work or in the commit raises SerializationFailure, and not the driver's exception,
                which becomes its `__cause__`. That also holds if your code has wrapped the driver's exception, as with
                `raise ... from`. Each new try follows a random pause of at most half a second.
            lock_only: If true, Holdfast leaves your ORM alone: it reloads only the objects in `refresh`, and checks no
                save, cache, replica or second database. The guard stays, since it is what this call is for.

        Raises:
            Busy: The lock or the guard was not free in time.
            Stale: The lock was lost, and a later holder has used the database. The block has not run.
            SerializationFailure: The transaction conflicts with another one, and can be repeated.
            TransactionError: A transaction is already open, the schema is missing, or the block has ended the
                transaction.
            Unsupported: The grant has no stamp.
        """
        return Transaction(self, db, refresh, limit_of(timeout, within), retries, lock_only or self._lock_only)

    def join(
        self,
        db: Any,
        *,
        refresh: Iterable[object] = (),
        timeout: Seconds | None = None,
        within: Seconds | None = None,
        lock_only: bool = False,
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
            refresh, lock_only: These are the arguments of `transaction()`.
            within, timeout: The longest wait for the lock and the guard together. The default is the lock's own
                timeout. Without any limit, each of the two waits lasts at most 10 s.

        Raises:
            Busy: The lock or the guard was not free in time. The transaction can go on without the guarded work.
            Stale: A later holder has used the database. The transaction can go on without the guarded work.
            SerializationFailure: The transaction conflicts with another one. Roll it back, and repeat all of it.
            Deadlock: The caller has joined this name in another transaction that is still open, or it is inside the
                with statement of another lock object for this name. This exception is also a Busy.
            TransactionError: The message names a mistake, such as a missing schema.
            Unsupported: The grant has no stamp.
        """
        held: Lock = complete(_join.start(self, db, refresh, timeout, within, lock_only, awaited=False))
        return held

    def join_async(
        self,
        db: Any,
        *,
        refresh: Iterable[object] = (),
        timeout: Seconds | None = None,
        within: Seconds | None = None,
        lock_only: bool = False,
    ) -> Coroutine[Any, Any, Lock]:
        """Like `join()`, for asyncio, with the same `refresh`, `timeout`, `within` and `lock_only`.

        `db` is an AsyncSession or AsyncConnection of SQLAlchemy.
        """
        return _join.start(self, db, refresh, timeout, within, lock_only, awaited=True)

    def __call__[Function: Callable[..., Any]](self, function: Function) -> Function:
        """Decorate `function`, which may be a coroutine function, so that each call holds the lock. See `PerCall`."""
        refuse_template(function, self.name)
        return decorate(function, lambda arguments: self)

    def _run(self, work: Callable[[], object]) -> object:
        with self:
            return work()

    async def _run_async(self, work: Callable[[], Awaitable[object]]) -> object:
        async with self:
            return await work()

    # As a form of transaction

    def _check(self, function: Any) -> None:
        refuse_template(function, self.name)

    def _only(self, targets: Sequence[Address]) -> Lock:
        """Return a lock that has only these of this lock's targets."""
        is_whole = len(targets) == len(self._targets)
        return self if is_whole else Lock(targets, self._wait_ms, self._on_lost, False, self._lock_only)

    # For threading.Condition

    def _is_owned(self) -> bool:
        return self._releasable(runner()) is not None

    def _recursion_count(self) -> int:
        return level_of(self._own(runner()))[1]

    def _release_save(self) -> int:
        grant = self._found(self._releasable(runner()))
        depth, grant.depth = grant.depth, 1
        self.release()
        return depth

    def _acquire_restore(self, depth: int) -> None:
        """Condition.wait() must return with the lock, whatever the lock's timeout is."""
        self.acquire(timeout=float("inf"))
        self._require().depth = depth


def check_lock(lock: object) -> None:
    """For the option `lock` of a job."""
    if lock is not None and not isinstance(lock, Lock):
        raise TypeError(f"lock must be a lock, such as holdfast.lock(name), not {type(lock).__name__}")
