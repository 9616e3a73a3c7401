# SPDX-License-Identifier: MIT
"""Turns the errors that a guard raises in a server into this package's exceptions."""

import re
import traceback
from collections.abc import Iterator
from contextlib import contextmanager
from typing import NoReturn

from .._errors import (
    Done,
    Error,
    InDoubt,
    InvalidArgument,
    Mismatch,
    SerializationFailure,
    Stale,
    TransactionError,
    Unreachable,
    Unsupported,
)
from . import error_table as table

ROLLED_BACK = ((1213,), (1020,))  # MySQL's errors for a deadlock, and for an outdated snapshot
TIMEOUTS_ROLL_BACK = "SELECT @@innodb_rollback_on_timeout"
_WRAPPERS_MAX = 16  # the causes of an exception may form a circle
_CUT = "the connection to the database was cut before the commit, so the transaction is rolled back; repeat all of it"
_CLOSED_IN_DRIVER = re.compile(r"connection .*(closed|released back to the pool)|^\(?0\b")  # 0 is PyMySQL's number
_EVENTS_MODULE = "sqlalchemy.event.attr"
_LOCKS = re.compile(r"\bholdfast_(begin_work|lock)\b", re.I)

_MISSING = [*table.MISSING_ON_POSTGRESQL, *table.MISSING_ON_MYSQL, "42703", "42704", "1932"]
_CLASSES: dict[str, type[Error]] = {
    **dict.fromkeys(table.STALE, Stale),
    **dict.fromkeys([*table.MISPLACED, *table.NEEDS_REPAIR], TransactionError),
    "LK003": InvalidArgument,
    "LK006": Done,
    "LK007": Mismatch,
    "LK008": SerializationFailure,
    "LK009": Unsupported,
}


def _of_driver(error: BaseException) -> BaseException:
    """SQLAlchemy and Django wrap the driver's exception."""
    return error.__cause__ or error


def text_of(error: BaseException) -> str:
    return " ".join(map(str, _of_driver(error).args))


def refuse_early_end() -> NoReturn:
    raise TransactionError(
        "the guarded transaction failed or was ended inside its block, or in a hook before its commit; "
        "leave commit and rollback to the with statement, and let database errors propagate"
    )


def refuse_autocommit() -> NoReturn:
    raise TransactionError("lock_in() needs an open transaction, because the lock ends with it; begin one first")


def refuse_cut() -> NoReturn:
    raise Unreachable(_CUT)


def refuse_inner_commit() -> NoReturn:
    raise TransactionError(
        "a commit inside the block of lock_in() would end its lock, so nothing was committed; commit after the block. "
        "MySQL also commits at statements such as BEGIN, CREATE, ALTER and TRUNCATE"
    )


def refuse_unproved(cause: BaseException | None = None) -> NoReturn:
    raise TransactionError(
        "the lock was lost inside the block of lock_in(), by a commit, a rollback or a caught error, and writes may "
        "have committed; commit or roll back after the block, and let database errors propagate"
    ) from cause


def refuse_other_task() -> NoReturn:
    raise TransactionError(
        "the transaction is rolled back, because another task goes on using its connection; await each statement "
        "inside the block, and give each task its own connection"
    )


def raise_if_early_commit(error: BaseException) -> None:
    """PostgreSQL refuses a commit inside a block, which is an error of the block's own statement."""
    if _state(error) == "LK011":
        raise TransactionError(
            "the guarded transaction was ended inside its block by a commit, which the server has refused and rolled "
            "back; leave the commit to the with statement"
        ) from error


def _refusal_code(error: Exception) -> str | None:
    """Return a code such as LK001. On SQLite and Redis it is only in the text, and so is LK008 on PostgreSQL."""
    code = _number(error) or _state(error)
    if code in (None, "40001"):
        found = re.search(r"holdfast LK(\d+): ", text_of(error))
    else:
        found = re.fullmatch(r"(?:LK|31)(0\d\d)", str(code))
    return f"LK{found[1]}" if found else None


def _dialect_of(error: BaseException) -> str:
    return "mysql" if _number(error) else "postgresql" if _state(error) else "sqlite"


def _installation(error: BaseException) -> str:
    return (
        "with holdfast.install_guards(db), by migrating the app holdfast.django, or by applying the output of "
        f"`holdfast schema --guards {_dialect_of(error)}`"
    )


def schema_error(error: Exception) -> TransactionError | None:
    """Return the exception for a routine or table of Holdfast's that is missing or denied, or None for another error.

    A server may translate its message, but not the name in it. MySQL may also call a missing routine denied.
    """
    line = text_of(error).partition("\n")[0]
    if isinstance(error, Error) or "holdfast_" not in line or is_missing_savepoint(error):
        return None
    if _has_code(error, *_MISSING) or "no such table" in line:
        return TransactionError(
            f"this database lacks Holdfast's schema, or a part of it ({line}); the schema's owner must install it, "
            + _installation(error)
        )
    if _has_code(error, *table.DENIED, "1143"):
        rights = "SELECT, INSERT and UPDATE" if _dialect_of(error) == "postgresql" else "SELECT"
        return TransactionError(
            f"this account may not use Holdfast's schema ({line}); grant it EXECUTE on the routines, and {rights} on "
            "holdfast_guards and holdfast_done: see docs/operation/schema.md. If a routine is missing, the schema's "
            f"owner must install it, {_installation(error)}"
        )
    return None


def raise_if_schema_error(error: Exception) -> None:
    if refusal := schema_error(error):
        raise refusal from error


@contextmanager
def installing() -> Iterator[None]:
    """Surround the statements of the schema. They create nothing if it is current, so any account may send them."""
    try:
        yield
    except Exception as error:
        if repair := re.search(f"holdfast ({'|'.join(table.NEEDS_REPAIR)}): .*", text_of(error)):
            raise TransactionError(repair[0].rstrip("'")) from error  # SQLite quotes it
        if not _has_code(error, *table.MAY_NOT_INSTALL):
            raise
        raise TransactionError(
            "Holdfast's schema is missing or outdated, and this connection may not change it "
            f"({text_of(error).splitlines()[0]}); the schema's owner must install it on the primary, "
            + _installation(error)
        ) from error


def raise_if_refusal(error: Exception, name: str, routine: str = "guard") -> None:
    text, code = text_of(error), _refusal_code(error)
    if code == "LK012":  # a protected table has refused the work's own write, in a deferred trigger
        return
    if (code == "LK003" and "no open mark" in text) or (is_missing_savepoint(error) and "holdfast_" in text):
        raise TransactionError(f"the transaction of {name!r} was rolled back inside its block") from error
    if code == "LK010":
        raise TransactionError(
            f"the transaction of {name!r} was ended inside its block, or the block has changed its own mark; leave "
            "commit and rollback to the with statement, and let database errors propagate (LK010)"
        ) from error
    if code:
        reason = text.partition(f"holdfast {code}: ")[2].partition("\n")[0]
        advice = advice_on_snapshot(error)
        raise _CLASSES.get(code, Error)(f"the {routine} of {name!r} says: {reason} ({code}){advice}") from error
    if _has_code(error, "1153"):
        raise InvalidArgument(f"a statement of {name!r} is too long; raise the server's max_allowed_packet") from error
    if _has_code(error, "1449"):
        raise TransactionError(f"{text}; create that account, and grant it rights on this database") from error
    if _has_code(error, *table.READ_ONLY):
        raise TransactionError(
            f"the transaction of {name!r} is read-only; use a writable one, on the primary"
        ) from error
    raise_if_schema_error(error)


def advice_on_snapshot(error: BaseException) -> str:
    """Return a further sentence if MySQL may have refused an old snapshot. A rollback during a wait has LK008 too."""
    may_be_old = _code_of_mysql(error) in table.OLD_SNAPSHOT
    return f". If the transaction has read before this lock, {table.LOCK_FIRST}" if may_be_old else ""


def _number(error: BaseException) -> int | None:
    """Return MySQL's number of the error."""
    return next((each for each in _of_driver(error).args[:1] if type(each) is int), None)


def _code_of_mysql(error: BaseException) -> str:
    return re.sub(r"^31(0\d\d)$", r"LK\1", str(_number(error)))


def _state(error: BaseException) -> object:
    cause = _of_driver(error)
    return getattr(cause, "sqlstate", None) or getattr(cause, "pgcode", None)


def _has_code(error: BaseException, *codes: str) -> bool:
    """Look for an SQLSTATE of PostgreSQL or an error number of MySQL, also behind an exception of this package."""
    if isinstance(error, Error) and error.__cause__:
        error = error.__cause__
    return _state(error) in codes or _code_of_mysql(error) in codes


def is_missing_savepoint(error: BaseException) -> bool:
    is_of_mysql = _has_code(error, "1305") and "SAVEPOINT" in text_of(error)
    return is_of_mysql or _has_code(error, *table.NO_TRANSACTION) or "no such savepoint" in text_of(error)


def forbids_savepoints(error: BaseException) -> bool:
    """MariaDB refuses all savepoints once the transaction has read a table of the engine Aria."""
    return _has_code(error, "1178")


def is_too_large(error: BaseException) -> bool:
    return _has_code(error, "1301")


def is_aborted(error: Exception) -> bool:
    """Return whether PostgreSQL refuses all statements, because an earlier one has failed."""
    return _state(error) == "25P02"


def is_from_hook(error: BaseException) -> bool:
    """Return whether a callback of Django or SQLAlchemy has raised it. Such a callback may follow the commit."""
    return any(
        frame.f_code.co_name == "run_and_clear_commit_hooks" or frame.f_globals.get("__name__") == _EVENTS_MODULE
        for frame, _ in traceback.walk_tb(error.__traceback__)
    )


def is_conflict(error: BaseException) -> bool:
    """Return whether the server has rolled the transaction back because of another one."""
    conflict = _state(error) in ("40001", "40P01") or _of_driver(error).args[:1] in ROLLED_BACK
    return conflict and not isinstance(error, Error)


def is_certain_refusal(error: BaseException) -> bool:
    """Any other error of a commit may come from a pooler or from a server that is going down, after its success."""
    # Bad data, a constraint, a failed transaction, a missing object or right, and the errors that routines raise.
    is_of_class = str(_state(error)).startswith(("22", "23", "25", "42", "45", "LK", "P0"))
    if is_of_class or isinstance(error, Error) or type(error).__name__ == "IntegrityError":
        return True
    return isinstance(error, Exception) and (wraps_conflict(error) or is_timeout(error))


def ends_mysql_transaction(error: BaseException, sql: str = "") -> bool:
    """A transaction lock also has LK008 for errors after which the server has rolled back."""
    number = _of_driver(error).args[:1]
    return number in ROLLED_BACK or (number == (31008,) and bool(_LOCKS.search(sql)))


def is_failed_proof(error: BaseException) -> bool:
    return _has_code(error, "LK010")


def raise_if_lock_lost(error: BaseException) -> None:
    """Raise this package's exception for an error of MySQL's holdfast_end_work."""
    if is_conflict(error):
        raise SerializationFailure(
            f"this transaction cannot commit, because it conflicts with another one ({text_of(error)}); roll back and "
            "retry it"
        ) from error
    if is_failed_proof(error):
        _refuse_commit(text_of(error), error)
    if _has_code(error, *table.OUT_OF_REACH):
        raise TransactionError(
            f"this transaction cannot commit, because its lock cannot be proved ({text_of(error)}); if the work "
            "chooses another database, switch back before its end"
        ) from error


def _refuse_commit(reason: str, cause: BaseException | None = None) -> NoReturn:
    raise TransactionError(
        f"this transaction cannot commit: {reason}; roll it back, and let database errors propagate"
    ) from cause


def refuse_failed(cause: BaseException | None = None) -> NoReturn:
    _refuse_commit("it has failed, and the work has gone on after that error", cause)


@contextmanager
def refusing_failed() -> Iterator[None]:
    """Surround a statement that asks PostgreSQL whether the transaction has failed."""
    try:
        yield
    except Exception as error:
        if is_aborted(error):
            refuse_failed(error)
        raise


def wraps_conflict(error: BaseException) -> bool:
    """Like is_conflict(), but also look inside the exceptions of an ORM, a task group or the application."""
    return any(map(is_conflict, with_wrapped(error)))


def with_wrapped(error: BaseException) -> Iterator[BaseException]:
    """Yield an exception and those inside it, down to one of this package."""
    for _ in range(_WRAPPERS_MAX):
        yield error
        inner = _wrapped_by(error)
        if inner is None or isinstance(inner, Error):
            break
        error = inner


def _wrapped_by(error: BaseException) -> BaseException | None:
    """peewee has the driver's exception in `orig`, and Tortoise in `args`. A mere __context__ is another failure."""
    group = getattr(error, "exceptions", None)
    only_member = group[0] if isinstance(group, tuple) and len(group) == 1 else None
    places = error.__cause__, getattr(error, "orig", None), only_member, *error.args[:1]
    return next((inner for inner in places if isinstance(inner, BaseException)), None)


def is_outdated(error: Exception) -> bool:
    """Return whether only the statement has failed, because the transaction's snapshot lacks a later commit."""
    cause = _of_driver(error)
    if cause.args[:1] in ROLLED_BACK:
        return False
    is_sqlite = getattr(cause, "sqlite_errorname", None) == "SQLITE_BUSY_SNAPSHOT"
    return is_sqlite or _state(error) == "40001" or cause.args[:1] == (31008,)


def is_timeout(error: Exception) -> bool:
    """Return whether a wait for another transaction has ended."""
    timeout = _has_code(error, *table.TIMEOUT) or _of_driver(error).args[:1] == ("database is locked",)
    return timeout and not isinstance(error, Error)


def is_lost_connection(error: BaseException) -> bool:
    """PgBouncer has one SQLSTATE for all its errors, and a driver has none for what it notices by itself."""
    if isinstance(error, InDoubt) and error.__cause__:
        return is_lost_connection(error.__cause__)
    if isinstance(error, Error):
        return isinstance(error, Unreachable) and error.args == (_CUT,)
    if _has_code(error, *table.LOST_CONNECTION):
        return True
    if _state(error):
        return _state(error) == "08P01" and "server conn crashed" in text_of(error)
    kind = type(_of_driver(error))
    if kind.__module__.startswith("psycopg") and kind.__name__ in ("OperationalError", "DatabaseError"):
        return True
    if kind.__name__ == "InternalClientError":  # asyncpg has read the server's last error, but not yet the socket's end
        return "another operation (2)" in text_of(error)
    return kind.__name__ == "InterfaceError" and bool(_CLOSED_IN_DRIVER.search(text_of(error)))
