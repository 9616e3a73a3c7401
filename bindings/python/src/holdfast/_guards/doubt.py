# SPDX-License-Identifier: MIT
"""Notes on an exception that its commit is in doubt. The type stays, because programs catch the driver's."""

from __future__ import annotations

from .refusals import is_certain_refusal, is_from_hook, with_wrapped

_NOTE = "the commit may or may not have succeeded; repeat a call that has a key, or else look at the data"


def note_doubt(error: BaseException) -> None:
    """Python has add_note() only from 3.11."""
    if not _has_note(error):
        vars(error)["__notes__"] = [*getattr(error, "__notes__", ()), _NOTE]


def judge_commit(error: BaseException) -> None:
    """Call this with the error of a commit. A hook may have run before the commit or after it."""
    if is_from_hook(error) or not is_certain_refusal(error):
        note_doubt(error)


def is_in_doubt(error: BaseException) -> bool:
    """Return whether `error` has ended a `transaction()` or `once_in()` whose commit may or may not have succeeded.

    That happens if the connection breaks during the commit, and the exception is then the driver's own. A cancellation
    during the commit counts too, as does an error of a hook around it.

    A call with a key is safe to repeat. Without a key, look at the data first.
    """
    return any(map(_has_note, with_wrapped(error)))


def _has_note(error: BaseException) -> bool:
    return _NOTE in getattr(error, "__notes__", ())
