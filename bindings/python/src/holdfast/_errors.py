# SPDX-License-Identifier: MIT
"""The exceptions, and their mapping from the library's statuses."""

from __future__ import annotations

from contextlib import suppress
from datetime import datetime, timezone
from typing import NamedTuple, NoReturn

RawHolder = tuple[bytes, int, bytes, bytes, int, int]


class Holder(NamedTuple):
    """The holder of a name. What the store does not know is empty, 0 or None."""

    host: str
    pid: int
    program: str
    note: str
    since: datetime | None
    left: float


class Error(Exception):
    """The base of this package's exceptions."""

    holder: Holder | None = None


class Busy(Error, TimeoutError):
    """The lock was not acquired in time. `holder` says who has it. `wait()` raises it at its timeout too."""


class LockLost(Error):
    """The lock ended before its release, so another holder may have run at the same time."""


class Stale(LockLost):
    """A guard has refused this holder, because a later one has used the resource. Nothing was written."""


class TransactionError(Error, RuntimeError):
    """A guarded transaction cannot begin on this connection, or it was ended inside its block."""


class SerializationFailure(TransactionError):
    """The transaction conflicts with another one. Roll it back, and repeat it from its beginning."""


class OutdatedObject(TransactionError):
    """`check_saves()` has found a save that would overwrite a change which the object has not seen."""


class Deadlock(Error, RuntimeError):
    """The wait could never end, because it would block the holder."""


class BusyDeadlock(Deadlock, Busy):
    """A wait with a timeout could only have ended in Busy, because the caller is the holder."""


class ResultLost(Error):
    """The work of a `once` is done, but its result could not be stored whole, or cannot be read."""


class NotHeld(Error, RuntimeError):
    """The caller does not hold the lock."""


class WaitBroken(Error):
    """An operator removed the waiter with `holdfast break`."""


class Conflict(Error):
    """The name is in use as another kind of lock, or with another limit."""


class Mismatch(Error):
    """The name of a `once` is bound to another request."""


class GaveUp(Error):
    """All permitted tries of a `once` have failed."""


class InvalidArgument(Error, ValueError):
    """A name, URL, token or option is wrong."""


class Unsupported(Error):
    """The store or this build lacks the feature."""


class StoreError(Error):
    """The store refused the request, or a resource has run out."""


class Unreachable(StoreError, ConnectionError):
    """The store, or a majority of its servers, did not reply in time."""


class Closed(StoreError):
    """The store was closed."""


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
            since = datetime.fromtimestamp(since_ms / 1000, timezone.utc)
    return Holder(_text(host), pid, _text(program), _text(note), since, left_ms / 1000)


def fail(status: str, message: bytes, holder: RawHolder) -> NoReturn:
    """Raise the exception for a status. The native module calls this."""
    raise _exception(status, message, holder)


def _exception(status: str, message: bytes, holder: RawHolder) -> Error:
    error = _CLASSES.get(status, StoreError)(_text(message) or _DEFAULT_MESSAGES.get(status, status))
    if isinstance(error, (Busy, Done, Mismatch, GaveUp)):
        error.holder = parse_holder(holder)
    return error
