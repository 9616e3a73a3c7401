# SPDX-License-Identifier: MIT
"""Adds holdfast_begin_work and holdfast_end_work, and replaces the routines that have changed."""

from typing import Any

from django.db import migrations

import holdfast


def install(apps: object, schema_editor: Any) -> None:
    holdfast.install_guards(schema_editor.connection)


class Migration(migrations.Migration):
    atomic = False
    dependencies = (("holdfast", "0011_restore_message"),)
    operations = (migrations.RunPython(install, migrations.RunPython.noop),)
