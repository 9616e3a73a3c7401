# SPDX-License-Identifier: MIT
"""Adds holdfast_enter and holdfast_leave on MySQL."""

from typing import Any

from django.db import migrations

import holdfast


def install(apps: object, schema_editor: Any) -> None:
    holdfast.install_guards(schema_editor.connection)


class Migration(migrations.Migration):
    atomic = False
    dependencies = (("holdfast", "0009_bound_rules"),)
    operations = (migrations.RunPython(install, migrations.RunPython.noop),)
