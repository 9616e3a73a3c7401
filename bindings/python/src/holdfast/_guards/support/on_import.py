# SPDX-License-Identifier: MIT
"""Waits for the program's import of a library, which Holdfast does not import itself."""

import sys
from collections.abc import Callable


class _Finder:
    """Finds no module. It only notices each import."""

    def __init__(self, is_due: Callable[[str], bool], step: Callable[[], None]) -> None:
        self._is_due, self._step, self._has_run = is_due, step, False

    def find_spec(self, name: str, *_: object, **__: object) -> None:
        if not self._has_run and self._is_due(name):
            self._has_run = True
            self._step()


def on_import(is_due: Callable[[str], bool], step: Callable[[], None]) -> None:
    """Take the step once, before the first import for whose name `is_due` holds."""
    sys.meta_path.insert(0, _Finder(is_due, step))
