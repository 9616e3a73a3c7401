# SPDX-License-Identifier: MIT
"""What a plain lock must know about the transaction of a statement that is about to be sent."""

from abc import ABC, abstractmethod
from collections.abc import Callable, Sequence
from typing import Any

from ..state.joins import Joins
from . import old_reads


class Kind(ABC):
    has_sessions = False  # which send their changes later

    @staticmethod
    @abstractmethod
    def is_open(connection: Any) -> bool: ...

    @staticmethod
    @abstractmethod
    def watch_open(connection: Any) -> Callable[[], bool]:
        """Return a function that tells any thread whether the transaction that is open now still is."""

    @staticmethod
    def unsent_changes(connection: Any) -> object:
        """Return None if there are none. Two values are equal only if nothing was changed between them."""
        return None

    @staticmethod
    def advice(connection: Any) -> str:
        """Return the end of a message that refuses its snapshot."""
        return ""

    @staticmethod
    @abstractmethod
    def are_current(connection: Any, reads: Sequence[old_reads.Read]) -> bool:
        """Return whether these reads from an old snapshot have missed no commit for certain."""

    @staticmethod
    def will_commit(connection: Any) -> bool:
        """Return whether a write in the open transaction waits for that transaction's commit."""
        return True

    @staticmethod
    @abstractmethod
    def watch_end(connection: Any) -> Joins: ...

    @staticmethod
    @abstractmethod
    def keeps_old_snapshot(connection: Any) -> bool:
        """Renew the snapshot if that is possible. Otherwise return whether reads would miss the latest commits."""
