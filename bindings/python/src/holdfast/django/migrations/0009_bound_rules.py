# SPDX-License-Identifier: MIT
"""Lets a rule on PostgreSQL be bound to its schema."""

from typing import Any

from django.db import migrations

import holdfast


def install(apps: object, schema_editor: Any) -> None:
    holdfast.install_guards(schema_editor.connection)


class Migration(migrations.Migration):
    atomic = False
    dependencies = (("holdfast", "0008_transaction_lock"),)
    operations = (migrations.RunPython(install, migrations.RunPython.noop),)
