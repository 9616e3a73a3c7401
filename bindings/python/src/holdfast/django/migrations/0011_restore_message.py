# SPDX-License-Identifier: MIT
"""Corrects the page of the manual that the message of LK002 names."""

from typing import Any

from django.db import migrations

import holdfast


def install(apps: object, schema_editor: Any) -> None:
    holdfast.install_guards(schema_editor.connection)


class Migration(migrations.Migration):
    atomic = False
    dependencies = (("holdfast", "0010_enter_leave"),)
    operations = (migrations.RunPython(install, migrations.RunPython.noop),)
