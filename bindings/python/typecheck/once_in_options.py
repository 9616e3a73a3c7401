# SPDX-License-Identifier: MIT
"""What mypy must see of once_in(). This file never runs; mypy fails if one of the ignored errors does not occur."""

from typing import assert_type

import holdfast
from holdfast import DatabaseJob, PerCall, Transaction, once_in

db, lock = object(), holdfast.lock("account:1")

assert_type(once_in(db, "order", lock=lock, request={"cents": 5}, within=10), Transaction[DatabaseJob])
assert_type(once_in(db, lambda order: f"order:{order}", commit=True), PerCall)
assert_type(once_in(db, "order", request=lambda cents: [cents], retries=3), PerCall)
assert_type(once_in(db, "order", lock=lambda account: lock), PerCall)

once_in(db, "order", comit=True)  # type: ignore[call-overload]
once_in(db, "order", commit=True, within="10")  # type: ignore[call-overload]
once_in(db, "order", lock="account:1")  # type: ignore[call-overload]
