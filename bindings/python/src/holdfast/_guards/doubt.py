# SPDX-License-Identifier: MIT
"""Tells a commit in doubt from one that has failed."""

from .._errors import InDoubt
from .refusals import is_certain_refusal, is_from_hook, with_wrapped

_NOTE = "the commit may or may not have succeeded; repeat a call that has a key, or else look at the data"


def note_doubt(interruption: BaseException) -> None:
    """A cancellation or an interruption must keep its type."""
    if not is_in_doubt(interruption):
        interruption.add_note(_NOTE)


def raise_if_in_doubt(error: BaseException) -> None:
    """Call this with the error of a commit. A hook may have run before the commit or after it."""
    if not isinstance(error, Exception):
        note_doubt(error)
    elif is_from_hook(error) or not is_certain_refusal(error):
        raise InDoubt(f"{_NOTE} ({type(error).__name__}: {str(error).strip()})") from error


def is_in_doubt(error: BaseException) -> bool:
    """Return whether `error` has ended a `transaction()` or `once_in()` whose commit may or may not have succeeded.

    That is true for `InDoubt`, for an exception that it has caused, and for a cancellation or an interruption during
    the commit, which keeps its type.
    """
    return any(
        isinstance(each, InDoubt) or isinstance(each.__cause__, InDoubt) or _NOTE in getattr(each, "__notes__", ())
        for each in with_wrapped(error)
    )
