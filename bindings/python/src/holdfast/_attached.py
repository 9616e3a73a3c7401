# SPDX-License-Identifier: MIT
"""The lock of a token."""

from collections.abc import Callable
from typing import NoReturn, Self

from ._caller import Block, Caller
from ._connection import Connection
from ._errors import Unsupported
from ._grants import Grant
from ._lock import Lock
from ._loss import LostEvent
from ._native import Claim, signal_loss
from ._options import Seconds, Spec


class AttachedLock(Lock):
    """A lock that is held from the start. A with statement only releases it."""

    def __init__(self, connection: Connection, token: str) -> None:
        claim = Claim.attach(connection.client(), token)
        super().__init__([(connection, Spec("token", claim.name))], 0, None, reentrant=False)
        self._bound = Grant(Caller(), self._resolve(), [claim], pinned=False)
        self._grants.add(self._bound)

    def __reduce__(self) -> NoReturn:
        raise TypeError("an attached lock cannot be pickled; pass its token")

    def __enter__(self) -> Self:
        self._blocks.append(Block(Caller(), self._require()))
        return self

    async def __aenter__(self) -> Self:
        return self.__enter__()

    def _new_grant(self, caller: object, targets: object, pin: bool) -> NoReturn:
        raise Unsupported("an attached lock cannot be acquired; use Store.lock()")

    # The library has no lost callback for a token. These two make the reporting thread look at its deadline.

    def renew(self, lease: Seconds | None = None) -> None:
        try:
            super().renew(lease)
        finally:
            signal_loss()

    def _watch(self, grant: Grant, event: LostEvent, callback: Callable[[], None] | None) -> None:
        super()._watch(grant, event, callback)
        signal_loss()
