# SPDX-License-Identifier: MIT
"""What the worker needs of a driver or framework."""

from contextlib import AbstractContextManager
from typing import Any, Protocol


class Library(Protocol):
    db: Any  # what the application passes to Holdfast during a request
    can_join: bool  # whether join() takes it

    def request(self) -> AbstractContextManager[object]:
        """Surround one call, as a web framework surrounds a request."""

    def transaction(self) -> AbstractContextManager[object]: ...

    def read(self, account_id: str) -> Any:
        """Return an object with the attribute `balance`."""

    def save(self, account: Any) -> None: ...

    def execute(self, sql: str) -> None: ...

    def execute_elsewhere(self, sql: str, suffix: str) -> None:
        """Commit a statement on another connection. `suffix` is added to the name of the database."""

    def execute_late(self, sql: str) -> None:
        """Send a statement as shortly before the commit as a program can, and swallow its error."""
