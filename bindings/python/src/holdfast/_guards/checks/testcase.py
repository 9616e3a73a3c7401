# SPDX-License-Identifier: MIT
"""Judges a join whose only transaction is that of Django's TestCase."""

from __future__ import annotations

import traceback
import warnings

from ..._errors import TransactionError

_TEXT = "join() needs an open transaction; call it inside atomic(). That of the TestCase does not exist in production"
_REQUEST = "django.core.handlers.base"
_JOBS = ("django.core.management.base", "celery.app.trace")
_RUNNERS = ("unittest.case", "django.test.testcases", "_pytest.runner")


def refuse_or_warn(strict: bool) -> None:
    """A test may rightly call a function whose callers have the atomic(). No filter may turn that into a failure."""
    stack = [
        (frame.f_globals.get("__name__", ""), frame.f_code.co_filename, line)
        for frame, line in traceback.walk_stack(None)
    ]
    if strict or _has_entry([module for module, _, _ in stack]):
        raise TransactionError(_TEXT)
    _, file, line = next((call for call in stack if not call[0].startswith("holdfast.")), stack[-1])
    warnings.showwarning(RuntimeWarning(_TEXT), RuntimeWarning, file, line)


def _has_entry(modules: list[str]) -> bool:
    """In production, no atomic() surrounds a request, a command or a task. The command `test` itself does not count."""
    of_test = next((modules[:depth] for depth, module in enumerate(modules) if module in _RUNNERS), [])
    return _REQUEST in modules or any(module in _JOBS for module in of_test)
