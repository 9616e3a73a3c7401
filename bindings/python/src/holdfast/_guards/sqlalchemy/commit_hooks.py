# SPDX-License-Identifier: MIT
"""The hooks that SQLAlchemy runs on its way to a commit.

A hook may roll back, or swallow an error that has ended the transaction. The commit would then succeed with nothing in
it. So a session's hooks run before Holdfast's close, and a savepoint must outlast those of the connection.
"""

from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext
from typing import Any

from ..refusals import forbids_savepoints, is_aborted, is_missing_savepoint, refuse_early_end
from .unflushed import is_clean

_FLUSHES_MAX = 100  # as in SQLAlchemy's commit, which reports a hook that changes objects without end


def run_session_hooks(session: Any) -> None:
    """Do what the session's commit does first. That commit must then run inside skipping_session_hooks()."""
    session.dispatch.before_commit(session)
    for _ in range(_FLUSHES_MAX):
        if is_clean(session):
            break
        session.flush()


def skipping_session_hooks(session: Any) -> AbstractContextManager[None]:
    dispatch = session.dispatch
    return _intercepting(dispatch, "before_commit", lambda *_: None) if dispatch.before_commit else nullcontext()


def checking_connection_hooks(connection: Any) -> AbstractContextManager[None]:
    """Surround the commit. This sends nothing unless the application listens to it."""
    event = "prepare_twophase" if hasattr(connection.get_transaction(), "xid") else "commit"
    dispatch = connection.dispatch
    return _intercepting(dispatch, event, _run_checked) if getattr(dispatch, event) else nullcontext()


def _set_savepoint(connection: Any) -> bool:
    try:
        connection.exec_driver_sql("SAVEPOINT holdfast_hooks").close()
    except Exception as error:
        if not forbids_savepoints(error):
            raise
        return False
    return True


def _run_checked(listeners: Callable[..., None], connection: Any, *arguments: object) -> None:
    try:
        has_savepoint = _set_savepoint(connection)
        listeners(connection, *arguments)
        if has_savepoint:
            connection.exec_driver_sql("RELEASE SAVEPOINT holdfast_hooks").close()
    except Exception as error:
        if not connection.invalidated and not hasattr(connection.get_transaction(), "xid"):
            connection.dialect.do_rollback(connection.connection)  # SQLAlchemy sends none after a failed commit
        if is_aborted(error) or is_missing_savepoint(error):
            refuse_early_end()
        raise


@contextmanager
def _intercepting(dispatch: Any, event: str, instead: Callable[..., None]) -> Iterator[None]:
    """The next time that the event fires, `instead` gets its listeners and its arguments."""
    listeners = getattr(dispatch, event)

    def intercept(*arguments: object) -> None:
        setattr(dispatch, event, listeners)
        instead(listeners, *arguments)

    try:
        setattr(dispatch, event, intercept)
        yield
    finally:
        if getattr(dispatch, event) is intercept:
            setattr(dispatch, event, listeners)
