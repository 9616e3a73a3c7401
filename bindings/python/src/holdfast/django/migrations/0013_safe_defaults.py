# SPDX-License-Identifier: MIT
"""Lets the schema prune itself, binds the rules of PostgreSQL, and turns take-over on for a store's locks."""

from typing import Any

from django.db import migrations

import holdfast


def install(apps: object, schema_editor: Any) -> None:
    holdfast.install_guards(schema_editor.connection)


class Migration(migrations.Migration):
    atomic = False
    dependencies = (("holdfast", "0012_begin_work"),)
    operations = (migrations.RunPython(install, migrations.RunPython.noop),)
