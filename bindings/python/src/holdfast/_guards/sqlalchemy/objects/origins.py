# SPDX-License-Identifier: MIT
"""Where an object has its row. SQLAlchemy forgets that, and the same key may be another tenant's in another schema."""

from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from typing import Any, NamedTuple

from sqlalchemy import event

_SCHEMAS = "schema_translate_map"

Schemas = frozenset[tuple[str | None, str | None]]


class Origin(NamedTuple):
    schemas: Schemas | None  # None leaves them to the session
    bind: Any = None  # an engine that the query itself has named


OF_SESSION = Origin(None)


def of(state: Any) -> Origin | None:
    """Return None for an object that was loaded before Holdfast began to listen."""
    return getattr(state, "holdfast_origin", None)


def _schemas_in(options: Mapping[str, Any]) -> Schemas:
    return frozenset((options.get(_SCHEMAS) or {}).items())


def of_connection(connection: Any) -> Origin:
    return Origin(_schemas_in(connection.get_execution_options()))


def of_query(context: Any) -> Origin:
    """The options of a call override those of its connection, and those override the statement's."""
    bind = context.bind_arguments.get("bind")
    used = [each.get_execution_options() for each in connections_of(context.session)]
    own = context.query.get_execution_options()
    found = {_schemas_in({**own, **options, **context.execution_options}) for options in used or [{}]}
    return Origin(found.pop() if len(found) == 1 else None, bind and bind.engine)


def connections_of(session: Any) -> list[Any]:
    transaction = session.get_transaction()
    return [each for each, *_ in transaction._connections.values()] if transaction else []


def connection_of(session: Any, state: Any) -> Any:
    shard = {} if state.identity_token is None else {"shard_id": state.identity_token}
    return session.connection(bind_arguments={"mapper": state.mapper, **shard})


def has_other_bind(session: Any, state: Any) -> bool:
    """That may be a replica, whose row is old, or an unrelated database. So neither bind can renew the object."""
    bind = (of(state) or OF_SESSION).bind
    return bind is not None and bind is not connection_of(session, state).engine


def options_for(session: Any, state: Any) -> dict[str, object]:
    """Return the execution options without which a query of the session would miss the object's own row."""
    schemas = (of(state) or OF_SESSION).schemas
    present = {**connection_of(session, state).get_execution_options(), **getattr(session, "execution_options", {})}
    options: dict[str, object] = {} if schemas in (None, _schemas_in(present)) else {_SCHEMAS: dict(schemas or ())}
    if state.identity_token is not None and not session.connection_callable:  # a sharded session sets it by itself
        options["identity_token"] = state.identity_token
    return options


@contextmanager
def visiting(session: Any, state: Any) -> Iterator[bool]:
    """Send the session's queries to the object's origin. Yield whether that differs from the session's own place."""

    def redirect(execution: Any) -> None:
        execution.update_execution_options(**options)

    if not (options := options_for(session, state)):
        yield has_other_bind(session, state)
        return
    event.listen(session, "do_orm_execute", redirect)
    try:
        yield True
    finally:
        event.remove(session, "do_orm_execute", redirect)
