# SPDX-License-Identifier: MIT
"""The migration operation that protects a model's table."""

import re
from collections.abc import Sequence
from typing import Any

from django.db import router
from django.db.migrations.operations.base import Operation

from .._guards import rules, schema
from .._guards.support.blocking import complete

# A key among a model's options in the migrations' state. Django passes over those that begin with an underscore.
_RULE = "_holdfast_rule"


class Protect(Operation):
    """Give the table of `model_name` this rule, in place of its earlier one. Reversing it restores that one.

    `lock` is an SQL expression such as "CONCAT('account:', ROW.id)". `operations` and `columns` choose the writes that
    need it, and `mode` is "refuse", "warn" or "off"; see docs/guide/protect.md. On SQLite, it only logs a warning.
    A rule on PostgreSQL accepts only the guards of the schema that the migration uses.

    Name another app's model as in "auth.User", and let the migration depend on the one that creates that model.

    It installs the guards' schema if necessary, so its migration needs no dependency on Holdfast's.
    """

    def __init__(
        self,
        model_name: str,
        lock: str | None = None,
        *,
        operations: Sequence[str] | None = None,
        columns: Sequence[str] | None = None,
        mode: str = "refuse",
    ) -> None:
        self._app_label, _, name = model_name.rpartition(".")
        self.model_name = name.lower()
        self._rule = rules.Rule(lock, operations, columns, mode)

    def describe(self) -> str:
        return f"{'Stop protecting' if self._rule.mode == 'off' else 'Protect'} {self.model_name}"

    def state_forwards(self, app_label: str, state: Any) -> None:
        app_label = self._app_label or app_label
        if (app_label, self.model_name) not in state.models:
            raise LookupError(
                f"Protect needs a model of the app {app_label}, which has none named {self.model_name}; name another "
                "app's model as in 'auth.User', and add the migration that creates it to the dependencies"
            )
        state.models[app_label, self.model_name].options[_RULE] = self._rule

    def database_forwards(self, app_label: str, schema_editor: Any, from_state: Any, to_state: Any) -> None:
        self._apply(self._rule, to_state.apps.get_model(self._app_label or app_label, self.model_name), schema_editor)

    def database_backwards(self, app_label: str, schema_editor: Any, from_state: Any, to_state: Any) -> None:
        """If this rule has repaired one that had lost a column, it stays, because the earlier one cannot be applied."""
        app_label = self._app_label or app_label
        model = to_state.apps.get_model(app_label, self.model_name)
        earlier = to_state.models[app_label, self.model_name].options.get(_RULE, rules.Rule(mode="off"))
        if _has_columns(model, earlier):
            self._apply(earlier, model, schema_editor)

    def _apply(self, rule: rules.Rule, model: Any, editor: Any) -> None:
        connection, table = editor.connection, model._meta.db_table
        if not router.allow_migrate_model(connection.alias, model):
            return
        script = rule.statements(connection.vendor, table, editor.quote_name(table))
        if editor.collect_sql and connection.vendor == "mysql":
            script = [rules.for_mysql_shell(script)]
        elif script and not editor.collect_sql:
            _install_guards(connection)
        rules.run(script, lambda statement: editor.execute(statement, None))


def _has_columns(model: Any, rule: rules.Rule) -> bool:
    used = [*(rule.columns or ()), *re.findall(r'\bROW\.["`]?(\w+)', rule.lock or "", re.IGNORECASE)]
    return {name.lower() for name in used} <= {field.column.lower() for field in model._meta.fields if field.column}


def _install_guards(connection: Any) -> None:
    """Unlike holdfast.install_guards(), this may run in the migration's transaction."""
    with connection.cursor() as cursor:

        def query(sql: str) -> object:
            cursor.execute(sql)
            return cursor.fetchone()

        complete(schema.apply(connection.vendor, query, cursor.execute))
