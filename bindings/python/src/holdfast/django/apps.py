# SPDX-License-Identifier: MIT
from django.apps import AppConfig
from django.db import connections, router
from django.db.models.signals import post_migrate

import holdfast

from .._guards.django import hooks
from .._guards.django.query_caches import configure_cachalot
from . import _settings
from ._skipped_rules import warn_of_skipped_rules


class HoldfastConfig(AppConfig):
    name = "holdfast.django"
    label = "holdfast"

    def __init__(self, app_name: str, app_module: object) -> None:
        super().__init__(app_name, app_module)
        configure_cachalot()  # before any ready(), in whichever order the applications are listed
        hooks.listen()

    def ready(self) -> None:
        _settings.configure_store()
        _settings.take_over()  # a wrong value must fail before any migration
        post_migrate.connect(_follow_database, sender=self)


def _follow_database(using: str, plan: object = None, **_: object) -> None:
    """The signal has a plan after `migrate`, and none after `flush`, whose marks must go with their work."""
    connection = connections[using]
    if connection.vendor not in ("postgresql", "mysql", "sqlite") or not router.allow_migrate(using, "holdfast"):
        return
    if plan is None and "holdfast_done" in connection.introspection.table_names():
        with connection.cursor() as cursor:
            cursor.execute("DELETE FROM holdfast_done")
    elif plan is not None:
        _finish_migration(using)


def _finish_migration(using: str) -> None:
    from django.db.migrations.loader import MigrationLoader

    is_server = connections[using].vendor != "sqlite"
    take_over = _settings.take_over() if is_server else None
    if take_over or MigrationLoader.migrations_module("holdfast")[0] is None:  # as with --nomigrations
        holdfast.install_guards(connections[using], take_over=take_over)
    if is_server:
        warn_of_skipped_rules(using)
