# SPDX-License-Identifier: MIT
"""The base of this app's migrations."""

from typing import Any

from django.db import migrations

import holdfast


def _install(apps: object, schema_editor: Any) -> None:
    holdfast.install_guards(schema_editor.connection)


class Installation(migrations.Migration):
    """Installs the current schema. Reversing it keeps the schema, because other programs may rely on its rows."""

    atomic = False
    operations = (migrations.RunPython(_install, migrations.RunPython.noop),)
