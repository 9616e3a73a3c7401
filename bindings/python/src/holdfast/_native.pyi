# SPDX-License-Identifier: MIT
from ._errors import RawHolder
from ._options import Spec, WaitSpec

RESULT_MAX: int
VERSION: str

def read_store_file() -> str:
    """Return the URL in the store file, or "" if there is no file."""

def steady_ns() -> int:
    """Return the time of a monotonic clock that freezegun does not stop."""

def keep_last_figures(meter: object, reference: object, /) -> object:
    """Put the figures of `meter.client` into `meter.last_figures`, and drop that client."""

def signal_loss() -> None: ...
def wait_for_loss(wait_ms: int, /) -> None: ...
def guard_schema(dialect: str, index: int, /) -> str | None: ...
def guard_replacement(index: int, /) -> str | None: ...
def guard_statement(dialect: str, name: str, /) -> str: ...
def guard_triggers(
    table: str, lock: str | None, operations: str | None, columns: tuple[str, ...], mode: str, /
) -> list[str]: ...
def guard_file(path: bytes, stamp: str, content: bytes | None, /) -> None:
    """With content, also replace the file."""

class Guarded:
    def __init__(self, method: object, repair: object, bind: type, arity: int, /) -> None: ...

class Client:
    inherited: bool
    def __init__(
        self,
        url: str | None,
        note: str | None,
        watchdog_ms: int,
        server_timeout_ms: int,
        require_shared: bool = False,
        /,
    ) -> None: ...
    def close(self) -> None: ...
    def url(self) -> bytes: ...
    def fileno(self) -> int: ...
    def dispatch(self) -> Claim | None:
        """Return the next claim whose non-blocking call has finished."""
    def holder(self, name: bytes, /) -> RawHolder | None: ...
    def grants(self, name: bytes, /) -> list[tuple[str, RawHolder]]:
        """Return each holder with the id of its claim."""
    def records(self) -> tuple[int, int]:
        """Return the requests that are still being repeated, and the records of jobs that have failed so far."""
    def taken(self, name: bytes, /) -> int:
        """Return the permits of a semaphore that are held."""
    def break_lock(self, name: bytes, /) -> int: ...
    def figures(self) -> dict[tuple[str, str], int]:
        """Return the statistics, or nothing if the client is closed."""
    def start_wait(self, spec: WaitSpec, wait_ms: int, /) -> Call: ...

class Claim:
    held: bool
    lost: bool
    running: bool
    retries_release: bool  # its release has failed for a reason that may pass
    left_ms: int
    fence: int
    stamp: str
    period: tuple[str, bytes, int, int] | None  # label, name of its mark, milliseconds of its length and since its end
    name: bytes
    client: Client
    result: bytes
    def __init__(self, client: Client, spec: Spec, /) -> None: ...
    @classmethod
    def attach(cls, client: Client, token: str, /) -> Claim: ...
    @classmethod
    def all(cls, *members: Claim) -> Claim:
        """Acquiring it acquires all members or none. It is never held itself, so release the members."""
    @classmethod
    def for_release(cls, *members: Claim) -> Claim:
        """Releasing it releases all members side by side. It is never held itself."""
    def acquire(self, wait_ms: int, on_main_thread: bool, /) -> None:
        """If a signal handler raises, the claim may be held all the same. It cannot be acquired again."""
    def release(self, result: bytes | None, /) -> None:
        """With a result, also mark the name done."""
    def renew(self, lease_ms: int, /) -> None: ...
    def downgrade(self) -> None: ...
    def detach(self, lease_ms: int, /) -> str: ...
    def start_acquire(self, wait_ms: int, /) -> None: ...
    def start_release(self, result: bytes | None, /) -> None: ...
    def start_force(self, wait_ms: int, /) -> Call:
        """Begin to remove the mark. The claim is unusable until `end_force()`."""
    def end_force(self, call: Call, /) -> None:
        """After the call has succeeded, the claim has the name for its next acquire."""
    def check_outcome(self) -> None: ...
    def check_retried_release(self) -> None: ...
    def cancel(self) -> None: ...

class Call:
    def fileno(self) -> int:
        """Return a descriptor that is readable once the call has ended."""
    def check_outcome(self) -> None: ...
    def cancel(self) -> None: ...
