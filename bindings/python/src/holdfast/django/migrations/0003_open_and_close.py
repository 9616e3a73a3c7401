# SPDX-License-Identifier: MIT
"""Adds the routines that open and close a transaction's guard and mark."""

from typing import Any

from django.db import migrations

import holdfast


def install(apps: object, schema_editor: Any) -> None:
    holdfast.install_guards(schema_editor.connection)


class Migration(migrations.Migration):
    atomic = False
    dependencies = (("holdfast", "0002_join"),)
    operations = (migrations.RunPython(install, migrations.RunPython.noop),)
