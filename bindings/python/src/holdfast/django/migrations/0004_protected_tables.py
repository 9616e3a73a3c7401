# SPDX-License-Identifier: MIT
"""Adds the routines of protected tables."""

from typing import Any

from django.db import migrations

import holdfast


def install(apps: object, schema_editor: Any) -> None:
    holdfast.install_guards(schema_editor.connection)


class Migration(migrations.Migration):
    atomic = False
    dependencies = (("holdfast", "0003_open_and_close"),)
    operations = (migrations.RunPython(install, migrations.RunPython.noop),)
