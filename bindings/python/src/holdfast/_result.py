# SPDX-License-Identifier: MIT
"""The stored form of a job's result.

Bytes are stored as they are, so the command and C share them. Anything else follows a tag.
src/stores/formats.md describes the format, and tests/clients/vectors/results.json has examples.
"""

from collections.abc import Awaitable, Callable
from typing import Any

from . import _json
from ._errors import Holder, NotHeld, ResultLost
from ._native import RESULT_MAX

_TAG = b"\x1eholdfast:"
_BYTES, _JSON, _LOST = _TAG + b"bytes\n", _TAG + b"json\n", _TAG + b"lost\n"
# This tag begins like _LOST, so a reader that knows only plain JSON raises ResultLost, and returns no other value.
_TYPED = _LOST + b"a later version wrote a UUID, a decimal or a time\n"
CUT = _LOST + b"it was cut at 64 KiB"


def _to_json(value: object) -> bytes:
    text, is_typed = _json.write(value)
    return (_TYPED if is_typed else _JSON) + text.encode(errors="backslashreplace")


def encode(value: object) -> bytes:
    """This never fails, because work that has succeeded must be marked. decode() raises instead."""
    try:
        if isinstance(value, (bytes, bytearray, memoryview)):
            stored = (_BYTES if bytes(value).startswith(_TAG) else b"") + bytes(value)
        else:
            stored = _to_json(value)
    except Exception as error:
        return _LOST + str(error)[:200].encode(errors="replace")
    return for_store(stored)


def for_store(stored: bytes) -> bytes:
    """Return the form of a result for a store. A row of another language's client may hold more than a store takes."""
    if len(stored) > RESULT_MAX:
        return _LOST + f"its {len(stored)} bytes are above the limit of {RESULT_MAX}".encode()
    return b"" if stored == _BYTES else stored


def for_database(stored: bytes) -> bytes:
    """Return the form of a result for a row. It is never empty, because other languages' clients refuse that."""
    return stored or _BYTES


def is_typed(stored: bytes) -> bool:
    return stored.startswith(_TYPED)


def why_lost(stored: bytes) -> str | None:
    is_lost = stored.startswith(_LOST) and not is_typed(stored)
    return stored.removeprefix(_LOST).decode(errors="replace") if is_lost else None


def decode(stored: bytes, name: str) -> Any:
    if stored.startswith(_BYTES) or not stored.startswith(_TAG):
        return stored.removeprefix(_BYTES)
    if (reason := why_lost(stored)) is not None:
        raise ResultLost(f"{name!r} is done, but its result could not be stored: {reason}")
    tag = _TYPED if is_typed(stored) else _JSON
    if not stored.startswith(tag):
        raise ResultLost(f"{name!r} is done, but its result has an unknown format; read it with a later Holdfast")
    try:
        return _json.read(stored.removeprefix(tag).decode(), is_typed(stored))
    except (ValueError, TypeError, AttributeError, ArithmeticError) as error:  # as UUID() and Decimal() raise them
        raise ResultLost(f"{name!r} is done, but its result cannot be read: {error}") from error


class Outcome:
    """Whether a job was done before, and its result."""

    def __init__(self) -> None:
        self.done = False
        self.done_by: Holder | None = None
        self._value: object = b""
        self._stored: bytes | None = None  # once the result is final

    @property
    def name(self) -> str:
        raise NotImplementedError

    @property
    def result(self) -> Any:
        """The result of the work. Set it inside the block, and later callers read it here. The default is b"".

        A result is bytes or a JSON value, of at most 64 KiB. It may also hold tuples, UUIDs, decimals, dates and times.
        It comes back as it went in, with two exceptions: a subclass such as OrderedDict becomes its base class, and a
        time zone becomes its offset from UTC. The clients of other languages read the same stored format, which
        src/stores/formats.md describes.

        Any other result, such as a set or a dataclass, cannot be stored, so convert it first. Otherwise `once_in()`
        rolls the work back, and raises InvalidArgument, which names the field. `once()` still marks the work as done,
        and the caller that did the work keeps its value.

        Raises:
            ResultLost: You read the result of an earlier caller, and it could not be stored or cannot be decoded. That
                includes output that the command `holdfast once` has cut at 64 KiB.
            NotHeld: You set the result outside the block, or although `done` is true.
        """
        return decode(self._stored or b"", self.name) if self.done else self._value

    @result.setter
    def result(self, result: object) -> None:
        if self.done or not self._is_running():
            raise NotHeld(f"the result of {self.name!r} can be set only in the block, and only if not job.done")
        self._value = result

    def _is_running(self) -> bool:
        raise NotImplementedError

    def _seal(self) -> bytes:
        """Fix the result, and return its stored form."""
        raise NotImplementedError

    def _found_done(self, stored: bytes, by: Holder | None = None) -> None:
        self.done, self.done_by, self._stored = True, by, stored

    def _answer(self, value: object) -> object:
        self._value = b"" if value is None else value
        self._seal()
        return self._value

    def _perform(self, work: Callable[[], object]) -> object:
        return self.result if self.done else self._answer(work())

    async def _perform_async(self, work: Callable[[], Awaitable[object]]) -> object:
        return self.result if self.done else self._answer(await work())
