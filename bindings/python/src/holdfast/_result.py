# SPDX-License-Identifier: MIT
"""The stored form of a job's result.

Bytes are stored as they are, so the command, C and version 0.1 share them. Anything else follows a tag.
"""

from __future__ import annotations

import functools
from collections.abc import Awaitable, Callable
from datetime import date, datetime, time
from typing import Any

from ._errors import Holder, NotHeld, ResultLost
from ._native import RESULT_MAX

_TAG = b"\x1eholdfast:"
_BYTES, _JSON, _LOST = _TAG + b"bytes\n", _TAG + b"json\n", _TAG + b"lost\n"
# A version that knows only plain JSON must raise ResultLost, and not return another value.
_TYPED = _LOST + b"a later version wrote a UUID, a decimal or a time\n"


def _types() -> dict[str, Any]:
    """A value of these types is stored as an object with this one key. A datetime is a date too, so it comes first."""
    from decimal import Decimal
    from uuid import UUID

    return {f"holdfast:{kind.__name__.lower()}": kind for kind in (UUID, Decimal, datetime, date, time)}


def to_object(value: Any) -> dict[str, str]:
    for key, kind in _types().items():
        if isinstance(value, kind):
            return {key: value.isoformat() if hasattr(kind, "isoformat") else str(value)}
    raise TypeError(f"Object of type {type(value).__name__} is not JSON serializable")


def _from_object(members: dict[str, Any]) -> object:
    for key, text in members.items() if len(members) == 1 else ():
        if kind := _types().get(key):
            return getattr(kind, "fromisoformat", kind)(text)
    return members


@functools.cache
def _encoder(typed: bool) -> Callable[[object], str]:
    import json

    return json.JSONEncoder(ensure_ascii=False, separators=(",", ":"), default=to_object if typed else None).encode


def _to_json(value: object) -> bytes:
    try:
        tag, text = _JSON, _encoder(False)(value)
    except TypeError:
        tag, text = _TYPED, _encoder(True)(value)
    return tag + text.encode(errors="backslashreplace")


def encode(value: object) -> bytes:
    """This never fails, because work that has succeeded must be marked. decode() raises instead."""
    try:
        if isinstance(value, (bytes, bytearray, memoryview)):
            stored = (_BYTES if bytes(value).startswith(_TAG) else b"") + bytes(value)
        else:
            stored = _to_json(value)
    except Exception as error:
        return _LOST + str(error)[:200].encode(errors="replace")
    if len(stored) > RESULT_MAX:
        return _LOST + f"its {len(stored)} bytes are above the limit of {RESULT_MAX}".encode()
    return stored


def is_typed(stored: bytes) -> bool:
    return stored.startswith(_TYPED)


def why_lost(stored: bytes) -> str | None:
    is_lost = stored.startswith(_LOST) and not is_typed(stored)
    return stored.removeprefix(_LOST).decode(errors="replace") if is_lost else None


def decode(stored: bytes, name: str) -> Any:
    import json

    if stored.startswith(_JSON):
        return json.loads(stored.removeprefix(_JSON))
    if (reason := why_lost(stored)) is not None:
        raise ResultLost(f"{name!r} is done, but its result could not be stored: {reason}")
    if is_typed(stored):
        return json.loads(stored.removeprefix(_TYPED), object_hook=_from_object)
    return stored.removeprefix(_BYTES)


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
        """The answer that later callers get. Set it inside the block.

        It is bytes, or a JSON value that may also hold UUIDs, decimals, dates and times; at most 64 KiB.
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
