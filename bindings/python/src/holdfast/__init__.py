# SPDX-License-Identifier: MIT
"""Locks that hold across threads, processes and machines.

    with holdfast.lock("order:1001").transaction(session, within=10):
        charge(session, order)

These docstrings are the reference. The guide is docs/guide/python.md in Holdfast's repository.

- `lock()` returns a mutex, and describes the options of every kind of lock. The other kinds come from `fair()`,
  `reader()`, `writer()`, `semaphore()` and `all()`.
- `Lock` has the methods of every lock, among them `transaction()` and `join()`, and states the rules of ownership.
- `lock_in()` locks names in your own database until the open transaction ends, and needs no store.
- `once()` and `once_in()` do work once, with a mark in the store or in your own database. `wait()` waits for the work
  of `once()`.
- `setup_sqlalchemy()` belongs at the start of a program that uses SQLAlchemy.
- `Store` opens a store by its URL, and inspects or breaks its locks.
- `metrics()` returns this process's figures, which the module `holdfast.prometheus` gives to prometheus_client.
- `PerCall` states the rules of decorators.
- `Error` is the base of the exceptions, and says which of them are worth a retry. `InDoubt` is a commit whose
  outcome is unknown.
- The modules `holdfast.testing`, `holdfast.django` and `holdfast.alembic` are for pytest, Django and Alembic.

Terms:
    store: The server or file that keeps the locks.
    name: The text or bytes that identify a lock. A name has 1 to 1,024 bytes, and no NUL.
    grant: One holder's possession of a lock, from the acquire to the release or loss.
    lease: The time for which the store keeps a grant without hearing from its holder.
    fence: A number that rises with each exclusive grant of a name.
    guard: A check at your database, file or Redis server that refuses a holder once a later holder has been there.
    stamp: The word that a holder shows to a guard. It contains the fence.
    mark: The record that a job is done, with its result.

All times have the type `Seconds`, which is a number of seconds or a timedelta. Holdfast keeps the real time under
freezegun. It writes its messages to the logger "holdfast".

The default store
-----------------
The functions of this module use `default_store`. Its URL is $HOLDFAST_STORE, or else the URL in /etc/holdfast/store.
Without either, the first use raises InvalidArgument. On one machine, HOLDFAST_STORE=sqlite: names the user's local
file, except on Windows. `configure(url)` replaces the default store, and `Store(url)` opens another one.

asyncio, gevent and Trio
------------------------
Locks, transactions, `once()` and `once_in()` work with `async with`, and a call that waits has a twin whose name ends
in `_async`. A wait for a lock needs no thread, and a cancelled task leaves the lock's queue. AnyIO works on asyncio.
Under Trio, `async with` raises Unsupported, so use the lock inside `trio.to_thread.run_sync`.

Under gevent and eventlet, the plain calls let other greenlets run while they wait, with or without monkey patching.
Under eventlet, they poll for the store's reply at least every 20 ms.

Some calls block the event loop, or all greenlets, until the store has answered. They are `Store()` without `lazy`,
`renew()`, `downgrade()`, `locked()`, `detach()`, `attach()`, `holder()` and `break_lock()`.

Signals
-------
Ctrl-C ends a wait, and removes the waiter from the lock's queue. If the store does not answer, that can take as long as
`server_timeout`, by default 2 s. The same holds for the cancellation of a task. If a signal handler returns without an
exception, the wait goes on and keeps its place in the queue.

A signal handler may raise at any moment, as Celery's soft time limit does. A plain `with` statement still releases its
lock then. The lock of a blocking `join()` or `transaction()` is still released when its transaction ends. But if the
handler raises just as `acquire()` returns, or just as an `async with` begins or ends, that lock may stay held until the
store is closed. So prefer `with` to `acquire()`, and under asyncio install handlers with `loop.add_signal_handler`.

Child processes
---------------
A forked child connects to the store again by itself, and holds none of its parent's locks. It cannot share a
`memory:` store that its parent has opened, and gets Unsupported. An open store runs threads, and Python warns of a
fork in a process that has threads. To avoid that warning, open the store with `lazy=True`, and do not use it before the
fork. On macOS, do not use `sqlite:` in a forked child, because Apple's SQLite may crash there. By default,
`multiprocessing` does not fork on macOS.

Stores and locks can be pickled, except those of a `memory:` store. A pickle contains the store's URL with its password.
It contains no grant, so an unpickled lock is not held.

Exit
----
A normal exit releases all locks. If the store does not answer, the exit waits for at most a second plus
`server_timeout`. Nothing is released after a fatal signal such as SIGTERM, or after `os._exit()`, with which Celery's
prefork workers end. Nothing is released either if a forked worker of `multiprocessing` ends while it has other threads
that are not daemons. In these cases, a store on a server keeps the locks until their leases end.

Limits
------
- Free-threaded Python works, but needs an installation from source. Subinterpreters are not supported.
- Two copies of SQLite in one process drop each other's file locks. Holdfast uses a copy of its own on macOS, and if
  Python's SQLite is linked statically or is older than 3.35. In these cases, do not open the store's file with
  `sqlite3` in a process that uses the store.
- A wheel carries MariaDB's plugins for passwords. To use other plugins, name their folder in $MARIADB_PLUGIN_DIR.
"""

# ruff: noqa: E402
__import__("holdfast._libraries")  # -X lazy_imports=all would put off an import statement

from . import _connection, _factory, _native
from ._all import MultiLock
from ._decorator import PerCall
from ._errors import (
    Busy,
    Closed,
    Conflict,
    Deadlock,
    Error,
    GaveUp,
    Holder,
    InDoubt,
    InvalidArgument,
    LockLost,
    Mismatch,
    NotHeld,
    OutdatedObject,
    ResultLost,
    SerializationFailure,
    Stale,
    StoreError,
    TransactionError,
    Unreachable,
    Unsupported,
    WaitBroken,
)
from ._factory import Options
from ._follow import LockState
from ._guards.doubt import is_in_doubt
from ._guards.frameworks.second_databases import allow_second_database
from ._guards.schema import install_guards, install_guards_async, prune_guards, prune_guards_async
from ._guards.sqlalchemy.events import setup_sqlalchemy
from ._job import Job
from ._lock import Lock
from ._lock_in import lock_in, lock_in_async
from ._loss import LostEvent
from ._metrics.families import MetricFamily, Metrics, MetricSample
from ._metrics.process import metrics as metrics  # not in __all__, where it would hide a program's own
from ._once import Once
from ._once_in import DatabaseJob, once_in
from ._options import Seconds
from ._store import Store
from ._transaction import Transaction

__version__ = _native.VERSION

default_store = Store(lazy=True)


def configure(
    url: str | None = None,
    *,
    note: str | None = None,
    watchdog: Seconds | None = None,
    server_timeout: Seconds | None = None,
    require_shared: bool = False,
) -> Store:
    """Replace the default store, and return the new one. It connects on first use.

    Locks and decorators of the module's functions use the new store from their next acquire on, even if they were made
    before this call. The old store is not closed.

    `url`, `note`, `watchdog`, `server_timeout` and `require_shared` are the arguments of `Store`.
    """
    global default_store
    default_store = Store(
        url, note=note, watchdog=watchdog, server_timeout=server_timeout, lazy=True, require_shared=require_shared
    )
    return default_store


def _default_connection() -> _connection.Connection:
    if not isinstance(default_store, Store):
        raise TypeError("holdfast.default_store must be a Store; for a URL, call holdfast.configure(url)")
    return default_store._connection


_default = _factory.Factory(_connection.DefaultConnection(_default_connection))
lock = _default.lock
fair = _default.fair
reader = _default.reader
writer = _default.writer
semaphore = _default.semaphore
all = _default.all  # not in __all__, where it would hide the built-in
once = _default.once
wait = _default.wait  # not in __all__, where it would hide the wait() of os or concurrent.futures
wait_async = _default.wait_async
attach = _default.attach

__all__ = [
    "Busy",
    "Closed",
    "Conflict",
    "DatabaseJob",
    "Deadlock",
    "Error",
    "GaveUp",
    "Holder",
    "InDoubt",
    "InvalidArgument",
    "Job",
    "Lock",
    "LockLost",
    "LockState",
    "LostEvent",
    "MetricFamily",
    "MetricSample",
    "Metrics",
    "Mismatch",
    "MultiLock",
    "NotHeld",
    "Once",
    "Options",
    "OutdatedObject",
    "PerCall",
    "ResultLost",
    "SerializationFailure",
    "Stale",
    "Store",
    "StoreError",
    "Transaction",
    "TransactionError",
    "Unreachable",
    "Unsupported",
    "WaitBroken",
    "allow_second_database",
    "attach",
    "configure",
    "default_store",
    "fair",
    "install_guards",
    "install_guards_async",
    "is_in_doubt",
    "lock",
    "lock_in",
    "lock_in_async",
    "once",
    "once_in",
    "prune_guards",
    "prune_guards_async",
    "reader",
    "semaphore",
    "setup_sqlalchemy",
    "writer",
]

# Tracebacks show the public name of an exception.
for _member in map(globals().get, __all__):
    if isinstance(_member, type) and issubclass(_member, Error):
        _member.__module__ = __name__
