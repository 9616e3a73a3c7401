# SPDX-License-Identifier: MIT
"""Tells whether an object of Django has its row in the guarded database."""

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
_SAMPLE = 20

_routed: dict[object, bool] = {}  # whether a database behind a router seems to be a copy


def check_origin(instance: Any, guarded: Any) -> None:
    """A refresh turns the object into whichever row has its key in the guarded database."""
    if (source := instance._state.db) in (None, guarded.alias):
        return
    from django.db import connections, router

    model = type(instance)
    home = router.db_for_write(model, instance=instance)
    if home != guarded.alias:
        if not _is_copy(connections[home], guarded):
            _refuse(model.__name__, home, guarded.alias)
    elif source in connections and not _is_routed_copy(model, connections[source], guarded):
        _refuse(model.__name__, source, guarded.alias)


def _refuse(model: str, other: str, guarded: str) -> NoReturn:
    raise TransactionError(
        f"this {model} comes from the database {other!r}, but refresh= loads it from {guarded!r}, where its key may be "
        f"that of an unrelated row; pass connections[{other!r}]. If that is a copy, name its primary in its setting "
        "TEST['MIRROR']"
    )


def _is_routed_copy(model: Any, other: Any, guarded: Any) -> bool:
    """A router may send a shard's writes here too. Most are replicas, which must not be needed for each refresh."""
    key = model, *((each.alias, each.settings_dict["NAME"]) for each in (other, guarded))
    if not _routed.get(key):
        try:
            _routed[key] = _is_copy(other, guarded) or _shares_rows(model, other, guarded)
        except Exception:  # it is down, or a test forbids its use
            _routed.setdefault(key, True)
    return _routed[key]


def _shares_rows(model: Any, other: Any, guarded: Any) -> bool:
    """A copy may lag, so half of its first rows suffice."""
    rows = model._base_manager.order_by("pk").values_list()
    theirs, ours = (list(rows.using(each.alias)[:_SAMPLE]) for each in (other, guarded))
    return 2 * sum(row in ours for row in theirs) >= max(len(theirs), 1)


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
    """MySQL answers for the whole server, and only to privileged users. Its silence must not refuse a replica."""
    from django.db import DatabaseError

    if other.vendor == "postgresql":
        return bool(first_row(other.cursor(), _SOURCES["postgresql"], ()))
    if other.vendor != "mysql" or other.settings_dict["NAME"] != guarded.settings_dict["NAME"]:
        return False
    try:
        return bool(first_row(other.cursor(), _SOURCES["mariadb" if other.mysql_is_mariadb else "mysql"], ()))
    except DatabaseError:
        return True
