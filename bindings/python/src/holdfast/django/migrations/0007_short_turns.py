# SPDX-License-Identifier: MIT
"""Lets take-over spare a slow reader, and a new rule wait in turns."""

from typing import Any

from django.db import migrations

import holdfast


def install(apps: object, schema_editor: Any) -> None:
    holdfast.install_guards(schema_editor.connection)


class Migration(migrations.Migration):
    atomic = False
    dependencies = (("holdfast", "0006_lasting_rules"),)
    operations = (migrations.RunPython(install, migrations.RunPython.noop),)
