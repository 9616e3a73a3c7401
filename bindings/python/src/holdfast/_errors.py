# SPDX-License-Identifier: MIT
"""The exceptions, and their mapping from the library's statuses."""

from contextlib import suppress
from datetime import UTC, datetime
from typing import NamedTuple, NoReturn

RawHolder = tuple[bytes, int, bytes, bytes, int, int]


class Holder(NamedTuple):
    """The holder of a name. A field that the store does not know is empty, 0 or None.

    Attributes:
        host: The name of the holder's machine.
        pid: The id of the holder's process on that machine.
        program: The name of the holder's program.
        note: The `note` of the holder's lock, or else that of its store.
        since: When the holder's entry in the store was made, in UTC. In `Job.done_by`, when the mark was written.
        left: The seconds until the holder's lease ends, unless it is renewed. In `Job.done_by`, the seconds until the
            mark expires.
    """

    host: str
    pid: int
    program: str
    note: str
    since: datetime | None
    left: float


class Error(Exception):
    """The base of Holdfast's exceptions.

    After Busy, Unreachable, Stale and SerializationFailure, a later try may succeed. After any other LockLost, check
    the work, which may have overlapped with another holder's. An argument of the wrong type raises Python's own
    TypeError.

    Attributes:
        holder: For Busy, the `Holder` of the name. For Mismatch and GaveUp, the caller that last tried the work. It is
            None for other exceptions, and if the exception comes from your database and not from the store.
    """

    holder: Holder | None = None
    _is_counted = False  # in the metrics of transactions


class Busy(Error, TimeoutError):
    """A wait has reached its time limit. Try again later.

    If the wait was for a lock, `holder` says who has it. A wait for another transaction in your database raises Busy
    too, as does `wait()`.
    """


class LockLost(Error):
    """The lock ended before its release, so another holder may have run at the same time.

    Its lease has run out, the store has lost it, or an operator has broken it. Check any work that had no guard.
    """


class Stale(LockLost):
    """A guard has refused this holder, usually because a later holder has used the database, file or Redis server.

    The refused call has written nothing. Acquire the lock again, and start the work over. A guard also refuses a grant
    that is over 7 days old, and a grant whose fence has fallen because the store was restored.
    """


class TransactionError(Error, RuntimeError):
    """A transaction cannot begin or commit as Holdfast needs it to. The message says what to change.

    For example, a transaction is already open, the schema of `install_guards()` is missing, or the block has committed
    or rolled back by itself.
    """


class SerializationFailure(TransactionError):
    """The transaction conflicts with another one. Roll it back, and repeat it from its beginning.

    Work with a key also ends in this exception if it has seen the loss of its lock, because it may have stopped early.
    """


class OutdatedObject(TransactionError):
    """An object from before the lock conflicts with its row. Roll back, and repeat the work from its first read.

    With SQLAlchemy, the call that locks raises it if a value has changed both in the row and in the object, or if the
    row of a named or changed object is deleted. Afterwards, any use of an object whose row is deleted raises it, and so
    does the write of an object that has got a new version, unless `refresh` has named it. It is also a `StaleDataError`
    then. A flush raises it if you have edited a collection or a mutable value that the lock had replaced.
    With Django, `save()` and `bulk_update()` raise it under a lock if they would undo a rival's change, or if Holdfast
    has not seen the object's load. That check costs one SELECT for each earlier object that `refresh` does not name.

    Your own SQL or a trigger can cause it too, so refresh the object after that. A time with `auto_now` or `onupdate`
    is no conflict, and neither is an expression of SQL, such as `Now()` or `func.now()`.
    """


class InDoubt(Error):
    """The commit of a `transaction()` or `once_in()` may or may not have succeeded. Holdfast never repeats such a call.

    A call with a key is safe to repeat. Without a key, look at the data first. `__cause__` is the driver's exception,
    as for a connection that broke during the commit, or the exception of a hook around the commit, such as `on_commit`.
    """


class Deadlock(Error, RuntimeError):
    """The wait could never end, because the holder cannot go on while the caller waits.

    Usually the caller holds the name itself. To nest a mutex, make it with `reentrant=True`. In a coroutine, use
    `async with`, so that the wait does not block the task that holds the lock. `Lock` describes a further cause, under
    "Transactions of Django and SQLAlchemy".
    """


class BusyDeadlock(Deadlock, Busy):
    """A wait has ended, because the holder is the caller itself, or may be waiting for it."""


class ResultLost(Error):
    """The work is done, but its result could not be stored whole, or cannot be read. Do not repeat the work."""


class NotHeld(Error, RuntimeError):
    """The caller does not hold the lock. It was released already, or it belongs to another thread or task.

    `Lock` describes the rules of ownership.
    """


class WaitBroken(Error):
    """An operator has removed this waiter from the lock's queue with `holdfast break`. You may acquire again."""


class Conflict(Error):
    """The name is in use as another kind of lock, or as a semaphore with another limit."""


class Mismatch(Error):
    """The name of `once()`, or the key of `once_in()`, is bound to another `request`. Use a new name or key."""


class GaveUp(Error):
    """The work of `once()` has used all its `tries` without a success. To run it again, pass `force=True`."""


class InvalidArgument(Error, ValueError):
    """A name, URL, token or option is wrong, or `once_in()` cannot store its result. The message says which."""


class Unsupported(Error):
    """The store, this build or this kind of lock lacks the feature. The message names the feature."""


class StoreError(Error):
    """The store has refused the request, or memory, disk space or file descriptors have run out.

    Read the message, and run `holdfast doctor`. StoreError is also the base of Unreachable and Closed.
    """


class Unreachable(StoreError, ConnectionError):
    """The store, or a majority of its servers, did not answer in time. Try again later.

    If an acquire raises this, you do not hold the lock. If the store has granted it after all, Holdfast releases it in
    the background.

    A transaction raises it if Holdfast finds the connection to your database cut before the commit. If a statement
    meets the cut, you get the driver's exception instead.
    """


class Closed(StoreError):
    """The store was closed, before this call or during its wait."""


class Done(Error):
    """The work of a `once` is already done. This exception does not leave the package."""


_CLASSES: dict[str, type[Error]] = {
    "HF_BUSY": Busy,
    "HF_CANCELLED": WaitBroken,
    "HF_LOST": LockLost,
    "HF_NOT_OWNER": NotHeld,
    "HF_DONE": Done,
    "HF_MISMATCH": Mismatch,
    "HF_GAVE_UP": GaveUp,
    "HF_STALE": Stale,
    "HF_EINVALID": InvalidArgument,
    "HF_EUNSUPPORTED": Unsupported,
    "HF_ECONFLICT": Conflict,
    "HF_EUNREACHABLE": Unreachable,
    "HF_ENOQUORUM": Unreachable,
    "HF_ECLOSED": Closed,
}

_DEFAULT_MESSAGES = {
    "HF_ECLOSED": "the store was closed",
    "HF_EEXHAUSTED": "out of memory, threads or file descriptors",
    "HF_EFORKED": "the process forked during this call; repeat it in the child",
}


def _text(raw: bytes) -> str:
    return raw.decode(errors="replace")


def parse_holder(raw: RawHolder) -> Holder:
    host, pid, program, note, since_ms, left_ms = raw
    since = None
    if since_ms > 0:
        with suppress(ValueError, OverflowError, OSError):  # another process wrote the number
            since = datetime.fromtimestamp(since_ms / 1000, UTC)
    return Holder(_text(host), pid, _text(program), _text(note), since, left_ms / 1000)


def fail(status: str, message: bytes, holder: RawHolder) -> NoReturn:
    """Raise the exception for a status. The native module calls this."""
    raise _exception(status, message, holder)


def _exception(status: str, message: bytes, holder: RawHolder) -> Error:
    error = _CLASSES.get(status, StoreError)(_text(message) or _DEFAULT_MESSAGES.get(status, status))
    if isinstance(error, (Busy, Done, Mismatch, GaveUp)):
        error.holder = parse_holder(holder)
    return error
