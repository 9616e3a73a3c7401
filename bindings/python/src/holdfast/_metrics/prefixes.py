# SPDX-License-Identifier: MIT
"""The label under which the waits for a name count. docs/reference/metrics.md has the rules."""

import functools
import re

OTHER = "(other)"

_LENGTH_MAX = 64
_FIRST_PART = re.compile(rb"[/:]*[^/:]*")
_UNPRINTABLE = re.compile("[\x00-\x1f\x7f-\x9f\udc80-\udcff]")  # the surrogates stand for bytes that are not UTF-8


def label_of(name: bytes) -> str:
    found = _FIRST_PART.match(name)
    assert found
    return _label_of_part(found[0])


@functools.lru_cache
def _label_of_part(part: bytes) -> str:
    prefix = _shortened(part.partition(b"#holdfast-")[0]).replace(b"\\", rb"\x5c")
    text = prefix.decode(errors="surrogateescape")
    if _UNPRINTABLE.search(text):
        return "".join(chr(byte) if 0x20 <= byte < 0x7F else f"\\x{byte:02x}" for byte in prefix)
    return r"\x28other)" if text == OTHER else text


def _shortened(prefix: bytes) -> bytes:
    length = _LENGTH_MAX
    while _LENGTH_MAX - 3 < length < len(prefix) and prefix[length] & 0xC0 == 0x80:  # inside a character
        length -= 1
    return prefix[:length]
