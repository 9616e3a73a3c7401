# SPDX-License-Identifier: MIT
"""Locks that hold across threads, processes and machines.

    with holdfast.lock("order:1001") as lock:
        charge(order, lock.fence)

The functions of this module use the store of $HOLDFAST_STORE, or else an SQLite file in the user's state directory.
`Store(url)` opens another.
"""

from . import _sqlite  # noqa: F401

# isort: split
from . import _native
from ._all import MultiLock
from ._errors import (
    Busy,
    Closed,
    Conflict,
    Error,
    GaveUp,
    Holder,
    InvalidArgument,
    LockLost,
    Mismatch,
    NotHeld,
    StoreError,
    Unreachable,
    Unsupported,
    WaitBroken,
)
from ._lock import Lock
from ._loss import LostEvent
from ._once import Job, Once
from ._store import Options, Store

__version__ = _native.VERSION

default_store = Store(lazy=True)
lock = default_store.lock
fair = default_store.fair
reader = default_store.reader
writer = default_store.writer
semaphore = default_store.semaphore
all = default_store.all  # not in __all__, where it would hide the built-in
once = default_store.once
attach = default_store.attach

__all__ = [
    "Busy",
    "Closed",
    "Conflict",
    "Error",
    "GaveUp",
    "Holder",
    "InvalidArgument",
    "Job",
    "Lock",
    "LockLost",
    "LostEvent",
    "Mismatch",
    "MultiLock",
    "NotHeld",
    "Once",
    "Options",
    "Store",
    "StoreError",
    "Unreachable",
    "Unsupported",
    "WaitBroken",
    "attach",
    "default_store",
    "fair",
    "lock",
    "once",
    "reader",
    "semaphore",
    "writer",
]

# Tracebacks show the public name of an exception.
for _member in map(globals().get, __all__):
    if isinstance(_member, type) and issubclass(_member, Error):
        _member.__module__ = __name__
