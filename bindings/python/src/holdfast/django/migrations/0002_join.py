# SPDX-License-Identifier: MIT
"""Adds the routines of join(), once_in() and timeout=."""

from typing import Any

from django.db import migrations

import holdfast


def install(apps: object, schema_editor: Any) -> None:
    holdfast.install_guards(schema_editor.connection)


class Migration(migrations.Migration):
    atomic = False
    dependencies = (("holdfast", "0001_guards"),)
    operations = (migrations.RunPython(install, migrations.RunPython.noop),)
