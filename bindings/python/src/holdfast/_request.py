# SPDX-License-Identifier: MIT
"""The value to which a job's name is bound."""

from collections.abc import Callable
from typing import Any
lazy import json

from ._json import to_object

Request = str | bytes | dict[Any, Any] | list[Any]
Requester = Callable[..., Request]


def encode_request(request: Request | None) -> str | bytes | None:
    """Return the request as text or bytes. Stored digests depend on the form of a dict or list, so never change it."""
    if request is None or isinstance(request, (str, bytes)):
        return request
    if not isinstance(request, (dict, list)):
        raise TypeError(f"a request must be str or bytes, or a dict or list, not {type(request).__name__}")

    try:
        return json.dumps(_plain(request), sort_keys=True, separators=(",", ":"), default=to_object).encode()
    except TypeError as error:
        raise TypeError(
            f"a request may hold JSON values, UUIDs, decimals, dates and times, under keys of one type: {error}"
        ) from None


def _plain(value: Any) -> object:
    """Copy a value into plain dicts and lists. A form of Django or Werkzeug keeps all values of each of its keys."""
    if isinstance(value, dict):
        return {key: _plain(member) for key, member in getattr(type(value), "lists", type(value).items)(value)}
    return [_plain(member) for member in value] if isinstance(value, (list, tuple)) else value
