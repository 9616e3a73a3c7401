# SPDX-License-Identifier: MIT
"""Lets a rule notice a lost column, and check the lock of an insert."""

from typing import Any

from django.db import migrations

import holdfast


def install(apps: object, schema_editor: Any) -> None:
    holdfast.install_guards(schema_editor.connection)


class Migration(migrations.Migration):
    atomic = False
    dependencies = (("holdfast", "0005_take_over"),)
    operations = (migrations.RunPython(install, migrations.RunPython.noop),)
