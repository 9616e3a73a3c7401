# SPDX-License-Identifier: MIT
"""The JSON of a result, with what plain JSON lacks: big integers, UUIDs, decimals, times, tuples and keys like 1.

White space marks the last two, so that other readers see the plain JSON that every release has written for them.
"""

import functools
import os
import re
from collections.abc import Callable, Iterable, Iterator
from datetime import date, datetime, time
from typing import Any
lazy import json
lazy from decimal import Decimal
lazy from uuid import UUID

_Hook = Callable[[dict[Any, Any]], object]

_SAFE_INTEGER_MAX = 2**53 - 1  # readers that parse numbers as doubles may change a larger one
_SCALAR = r"-?\d[\d.e+-]*|true|false|null"
_SCALAR_KEY = rf'(?<=[{{,])"({_SCALAR})"\t:'  # a JSON string cannot contain a tab
_STRING_OR_BRACKET = r'"(?:[^"\\]++|\\.)*+"|[\[\]]'


@functools.cache
def _types() -> dict[str, Any]:
    """A value of these types is stored as an object with this one key. A datetime is a date too, so it comes first."""
    return {f"holdfast:{kind.__name__.lower()}": kind for kind in (UUID, Decimal, datetime, date, time)}


def to_object(value: Any) -> dict[str, str]:
    for key, kind in _types().items():
        if isinstance(value, kind):
            return {key: value.isoformat() if hasattr(kind, "isoformat") else str(value)}
    raise TypeError(f"Object of type {type(value).__name__} is not JSON serializable")


def _type_of(members: dict[Any, Any]) -> Any:
    """Return the type that this object stands for in typed JSON, or None."""
    keys = list(members)
    return _types().get(keys[0]) if len(keys) == 1 and str(keys[0]).startswith("holdfast:") else None


def _from_object(members: dict[str, Any]) -> object:
    kind = _type_of(members)
    if kind is None:
        return members
    (text,) = members.values()
    return getattr(kind, "fromisoformat", kind)(text)


@functools.cache
def _plain_encoder() -> Callable[[object], str]:
    return json.JSONEncoder(ensure_ascii=False, separators=(",", ":")).encode


class _Writer:
    def __init__(self) -> None:
        self.is_typed = False
        self.has_lookalike = False  # a dict that a reader of typed JSON would turn into another value
        self.path: list[object] = []  # the keys and indexes that lead to the value which is being written
        self._plain = _plain_encoder()

    def write(self, value: object) -> str:
        if isinstance(value, str):
            return self._write_text(value)
        if isinstance(value, dict):
            return self._write_dict(value)
        if isinstance(value, (list, tuple)):
            opening = "[ " if isinstance(value, tuple) else "["
            return opening + ",".join(map(self.write, self._visit(enumerate(value)))) + "]"
        if isinstance(value, int):
            self.is_typed |= abs(value) > _SAFE_INTEGER_MAX
        elif value is not None and not isinstance(value, float):
            self.is_typed = True
            value = to_object(value)
        return self._plain(value)

    def _visit(self, members: Iterable[tuple[object, object]]) -> Iterator[object]:
        for place, value in members:
            self.path.append(place)
            yield value
            self.path.pop()

    def _write_text(self, text: str) -> str:
        if not text.isascii() and re.search(r"[\ud800-\udbff][\udc00-\udfff]", text):
            raise ValueError("a pair of surrogates would come back as one character")
        return self._plain(text)

    def _write_key(self, key: object) -> str:
        if isinstance(key, str):
            return self._write_text(key)
        is_scalar = key is None or isinstance(key, (int, float))
        if not (is_scalar and re.fullmatch(_SCALAR, self._plain(key))):
            raise TypeError(f"the key {key!r} is no text, finite number, boolean or None")
        return f'"{self._plain(key)}"\t'

    def _write_dict(self, members: dict[Any, object]) -> str:
        keys = [self._write_key(key) for key in members]
        if len({key.rstrip("\t") for key in keys}) < len(keys):
            raise ValueError("two keys, such as 1 and '1', would become one in other languages")
        self.has_lookalike |= _type_of(members) is not None
        values = list(map(self.write, self._visit(members.items())))
        return "{" + ",".join(f"{key}:{value}" for key, value in zip(keys, values)) + "}"


def write(value: object) -> tuple[str, bool]:
    """Return the text, and whether it is typed. Raise if read() would return another value."""
    writer = _Writer()
    try:
        text = writer.write(value)
    except (TypeError, ValueError) as error:
        if not writer.path:
            raise
        raise ValueError(f"{error}, at result" + "".join(f"[{place!r:.40}]" for place in writer.path)) from error
    if writer.is_typed and writer.has_lookalike:
        raise ValueError("a dict whose only key begins with 'holdfast:' would come back as another type")
    return text, writer.is_typed


def read(text: str, is_typed: bool) -> Any:
    hook: _Hook | None = _from_object if is_typed else None
    if "\t" in text:
        text, hook = _with_scalar_keys(text, hook)
    if "[ " not in text:
        return json.loads(text, object_hook=hook)
    kinds = _kinds_of_arrays(text)
    return json.loads(text, object_hook=hook, array_hook=lambda values: next(kinds)(values))


def _with_scalar_keys(text: str, finish: _Hook | None) -> tuple[str, _Hook]:
    """The parser drops white space. So each marked key gets a random prefix, by which the returned hook knows it."""
    prefix = os.urandom(16).hex()

    def restore(key: str) -> object:
        return json.loads(key.removeprefix(prefix)) if key.startswith(prefix) else key

    def hook(members: dict[Any, Any]) -> object:
        members = {restore(key): value for key, value in members.items()}
        return finish(members) if finish else members

    return re.sub(_SCALAR_KEY, rf'"{prefix}\1":', text), hook


def _kinds_of_arrays(text: str) -> Iterator[type]:
    """Yield tuple or list for each array, in the order in which they end.

    A tuple has one space after its opening bracket. A pretty printer also puts one before the closing bracket.
    """
    starts = []
    for token in re.finditer(_STRING_OR_BRACKET, text):
        if token[0] == "[":
            starts.append(token.end())
        elif token[0] == "]":
            start, end = starts.pop(), token.start()
            opens_as_tuple = text[start] == " " and not text[start + 1].isspace()
            is_padded = end > start + 1 and text[end - 1].isspace()
            yield tuple if opens_as_tuple and not is_padded else list
