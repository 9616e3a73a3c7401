# SPDX-License-Identifier: MIT
"""Warns if a database is built without the migrations that protect its tables, as for a test."""

import logging
import warnings
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

from django.apps import apps
from django.db import router


def warn_of_skipped_rules(using: str) -> None:
    if not (skipped := ", ".join(_skipped_migrations(using))):
        return
    text = (
        f"migrations are turned off, so the database {using!r} lacks the rules of Protect in {skipped}, and accepts "
        "writes without a lock; to test those rules, turn migrations on"
    )
    try:
        warnings.warn(text, RuntimeWarning, stacklevel=1)  # pytest would hide a log message
    except RuntimeWarning:  # a suite that turns warnings into errors must keep running
        logging.getLogger("holdfast").warning("%s", text)


def _skipped_migrations(using: str) -> Iterator[str]:
    """This only reads the files, because a project may skip its migrations for being slow or broken."""
    from django.db.migrations.loader import MigrationLoader

    for app in apps.get_app_configs():
        if MigrationLoader.migrations_module(app.label)[0] is None and router.allow_migrate(using, app.label):
            files = sorted(Path(app.path, "migrations").glob("*.py"))
            yield from (f"{app.label}.{file.stem}" for file in files if _has_rule(file))


def _has_rule(file: Path) -> bool:
    with suppress(OSError):
        source = file.read_bytes()
        return b"holdfast.django" in source and b"Protect" in source
    return False
