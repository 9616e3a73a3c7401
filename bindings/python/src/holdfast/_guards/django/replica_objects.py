# SPDX-License-Identifier: MIT
"""Tells whether an object of Django has its row in the guarded database."""

from contextlib import suppress
from typing import Any, NoReturn

from ..._errors import TransactionError
from ..drivers.database import first_row

_ADDRESS = {
    "postgresql": "SELECT current_database(), current_schema, date_part('epoch', pg_postmaster_start_time())",
    "mysql": "SELECT DATABASE(), @@hostname, @@port, @@datadir, @@server_id",
    "sqlite": "SELECT file FROM pragma_database_list WHERE name = 'main' AND file <> ''",
}
_IS_READ_ONLY = {
    "postgresql": "SELECT current_setting('transaction_read_only')::boolean",
    "mysql": "SELECT @@read_only OR @@innodb_read_only",
    "sqlite": "PRAGMA query_only",
}
_SOURCES = {  # a replica returns a row
    "postgresql": "SELECT 1 FROM pg_subscription JOIN pg_database d ON d.oid = subdbid "
    "WHERE datname = current_database()",
    "mysql": "SELECT 1 FROM performance_schema.replication_connection_configuration",
    "mariadb": "SELECT 1 FROM information_schema.global_status WHERE variable_name IN ('SLAVES_RUNNING', "
    "'WSREP_CLUSTER_SIZE') AND (variable_value > 0 OR @@gtid_slave_pos <> '')",
}

_copies: set[object] = set()  # pairs of databases. A replica must not be needed for each refresh


def check_origin(instance: Any, guarded: Any) -> None:
    """A refresh turns the object into whichever row has its key in the guarded database."""
    if (source := instance._state.db) in (None, guarded.alias):
        return
    from django.db import connections, router

    model = type(instance)
    home = router.db_for_write(model, instance=instance)
    other = source if home == guarded.alias else home  # a router may send a shard's writes here too
    if other in connections and not _is_known_copy(connections[other], guarded):
        _refuse(model.__name__, other, guarded.alias)


def _refuse(model: str, other: str, guarded: str) -> NoReturn:
    raise TransactionError(
        f"this {model} comes from the database {other!r}, but refresh= loads it from {guarded!r}, where its key may be "
        f"that of an unrelated row; pass connections[{other!r}]. If that is a copy, name its primary in its setting "
        "TEST['MIRROR']"
    )


def _is_known_copy(other: Any, guarded: Any) -> bool:
    pair = tuple((each.alias, each.settings_dict["NAME"]) for each in (other, guarded))
    if pair not in _copies:
        with suppress(Exception):  # it is down, or a test forbids its use
            if _is_copy(other, guarded):
                _copies.add(pair)
    return pair in _copies


def _is_copy(other: Any, guarded: Any) -> bool:
    if mirrored := other.settings_dict["TEST"].get("MIRROR"):
        return bool(mirrored == guarded.alias)
    if other.vendor != guarded.vendor:
        return False
    if _address(other) == _address(guarded):
        return True
    return not _has_other_primary(other, guarded) and (_is_read_only(other) or _replicates(other, guarded))


def _address(connection: Any) -> object:
    """Different settings may lead to one database, as through a pooler."""
    return first_row(connection.cursor(), _ADDRESS[connection.vendor], ()) or connection.alias


def _has_other_primary(other: Any, guarded: Any) -> bool:
    from django.db import connections

    name = other.settings_dict["NAME"]
    namesakes = [alias for alias, settings in connections.settings.items() if settings["NAME"] == name]
    return len(namesakes) > 1 and guarded.alias not in namesakes


def _is_read_only(connection: Any) -> bool:
    row = first_row(connection.cursor(), _IS_READ_ONLY[connection.vendor], ())
    return bool(row and row[0]) or "mode=ro" in str(connection.settings_dict["NAME"])


def _replicates(other: Any, guarded: Any) -> bool:
    """MySQL answers for the whole server, and only to privileged users."""
    if other.vendor == "postgresql":
        return bool(first_row(other.cursor(), _SOURCES["postgresql"], ()))
    if other.vendor != "mysql" or other.settings_dict["NAME"] != guarded.settings_dict["NAME"]:
        return False
    return bool(first_row(other.cursor(), _SOURCES["mariadb" if other.mysql_is_mariadb else "mysql"], ()))
