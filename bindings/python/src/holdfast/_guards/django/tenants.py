# SPDX-License-Identifier: MIT
"""Keeps the marks of django-tenants' tenants apart. As a shared app, Holdfast has one table for all of them."""

from typing import Any

from ..._errors import Mismatch
from ..drivers.database import first_row
from ..refusals import raise_if_schema_error
from ..sql.statements import text_literal

_FIND = (
    "SELECT nspname, EXISTS (SELECT FROM holdfast_done WHERE name = {} AND expires_at > clock_timestamp()) "
    "FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace WHERE c.oid = 'holdfast_done'::regclass"
)


def key_prefix(connection: Any, key: str) -> str:
    """A mark without the prefix may be this tenant's from an earlier release, so the work must not run again."""
    tenant = getattr(connection, "schema_name", None)
    if not tenant or connection.vendor != "postgresql":
        return ""
    try:
        schema, has_shared_mark = (
            first_row(connection.cursor(), _FIND.format(text_literal("postgresql", key)), ()) or ()
        )
    except Exception as error:
        raise_if_schema_error(error)
        raise
    prefix = "" if schema == tenant else f"#holdfast-tenant-{tenant}#"
    if prefix and has_shared_mark:
        raise Mismatch(
            f"{key!r:.100} is done in the shared schema {schema}, by an unknown tenant; use another key, or give that "
            f"mark to its tenant by putting a prefix such as {prefix!r} before its name in holdfast_done"
        )
    return prefix
