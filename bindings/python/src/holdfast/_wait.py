# SPDX-License-Identifier: MIT
"""Waits until works of `once` are done."""

from collections.abc import Iterable
from datetime import tzinfo
from typing import TypedDict

from . import _call
from ._connection import Connection
from ._options import Name, Seconds, WaitSpec, count, encode_name, now_ms, offset_ms, period_text, timeout_ms, zone_name

Names = Name | Iterable[Name]


class WaitOptions(TypedDict, total=False):
    timeout: Seconds | None
    count: int | None
    every: str | Seconds | None
    zone: str | tzinfo | None
    offset: Seconds
    period: str | None


def wait(connection: Connection, names: Iterable[Names], options: WaitOptions) -> None:
    spec = _spec(names, options)
    wait_ms = connection.open(timeout_ms(options.get("timeout")))
    client = connection.client()
    _call.finish(client.start_wait(spec, wait_ms), client)


async def wait_async(connection: Connection, names: Iterable[Names], options: WaitOptions) -> None:
    spec = _spec(names, options)
    wait_ms = await connection.open_async(timeout_ms(options.get("timeout")))
    client = connection.client()
    await _call.finish_async(client.start_wait(spec, wait_ms), client)


def _spec(names: Iterable[Names], options: WaitOptions) -> WaitSpec:
    for option in options:
        if option not in WaitOptions.__optional_keys__:
            raise TypeError(f"unknown option {option!r}; known are {', '.join(WaitOptions.__annotations__)}")
    needed, period = options.get("count"), options.get("period")
    return WaitSpec(
        tuple(encode_name(name) for item in names for name in ([item] if isinstance(item, (str, bytes)) else item)),
        0 if needed is None else count("count", needed),
        period_text(options.get("every")),
        zone_name(options.get("zone")),
        offset_ms(options.get("offset", 0)),
        now_ms(),
        None if period is None else str(period),
    )
