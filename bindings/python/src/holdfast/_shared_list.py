# SPDX-License-Identifier: MIT
"""A list without a mutex, because signal handlers and forked children may use a lock at any moment."""


class SharedList[T](list[T]):
    """Each change is one atomic operation. Read it through copy()."""

    def discard(self, item: T | None) -> bool:
        if item is None:
            return False
        try:
            self.remove(item)
        except ValueError:
            return False
        return True
