# SPDX-License-Identifier: MIT
"""Adds the routine for lock_in()."""

from typing import Any

from django.db import migrations

import holdfast


def install(apps: object, schema_editor: Any) -> None:
    holdfast.install_guards(schema_editor.connection)


class Migration(migrations.Migration):
    atomic = False
    dependencies = (("holdfast", "0007_short_turns"),)
    operations = (migrations.RunPython(install, migrations.RunPython.noop),)
