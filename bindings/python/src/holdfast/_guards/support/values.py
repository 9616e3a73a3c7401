# SPDX-License-Identifier: MIT
"""Copies and compares the values of an ORM's columns."""

import pickle
from collections.abc import Callable
from contextlib import suppress
from copy import deepcopy
from datetime import date, datetime, time, timedelta
from decimal import Decimal
from functools import partial
from typing import Any
from uuid import UUID

CONSTANTS = {type(None), bool, int, float, Decimal, str, bytes, date, time, datetime, timedelta, UUID}


def copy_of(value: object) -> Callable[[], object] | None:
    """Return a function that gives the value as it is now, or None. Each load pays for this, and pickle is fastest."""
    with suppress(Exception):
        return partial(pickle.loads, pickle.dumps(value))
    with suppress(Exception):
        return partial(deepcopy, deepcopy(value))
    return None


def are_equal(one: object, other: object) -> bool:
    """This also works for NaN, for arrays, and for objects without a comparison of their own."""
    with suppress(Exception):
        if one == other and (not isinstance(one, (dict, list)) or _have_same_booleans(one, other)):
            return True
    with suppress(Exception):
        return pickle.dumps(one) == pickle.dumps(other)
    return False


def _have_same_booleans(one: Any, other: Any) -> bool:
    """Python takes True for 1, but JSON does not. The two values are equal."""
    if isinstance(one, dict):
        return all(_have_same_booleans(each, other[key]) for key, each in one.items())
    if isinstance(one, list):
        return all(map(_have_same_booleans, one, other))
    return isinstance(one, bool) == isinstance(other, bool)
